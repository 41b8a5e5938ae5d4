import { expect, test } from 'vitest';
import type { TimingEvent } from '../src/recording/format';
import { nearestTimed, waterfallOf } from '../src/recording/waterfall';

const members = ['n1', 'n2', 'n3'];
/** The nodes' wall clocks are hours apart. */
const timing = (n: string, fields: Partial<TimingEvent>): TimingEvent => ({ k: 'timing', n, t: Number(n[1]) * 1e7, i: 0, index: 7, term: 2, ...fields });
const summaryOf = (...timings: TimingEvent[]) => waterfallOf(timings, 7, 2, members)?.summary;

test('a forwarded write is timed from proposal to response on the node that received it', () => {
  const waterfall = waterfallOf([
    timing('n1', { via: 'n3', synced: 1, acks: { n2: 22, n3: 30 }, committed: 22, done: 23 }),
    timing('n2', { synced: 20 }),
    timing('n3', { proposed: -4, synced: 26, committed: 22, done: 24 }),
  ], 7, 2, members);
  expect(waterfall?.summary).toBe('This write took 28.0 ms on n3, from proposal to response. The commit waited for the disk of n2.');
  expect(waterfall?.rows.map((row) => row.label)).toEqual(['Client → n3', 'n3 → n1', 'n1 (leader)', 'n2', 'n3', 'Majority', 'Response from n3']);
  expect(waterfall?.rows.find((row) => row.isCritical)?.bars.map((bar) => [bar.from, bar.to])).toEqual([[0, 1], [1, 21], [21, 22]]);
  expect([waterfall?.rows[1]?.bars[0]?.from, waterfall?.rows.at(-1)?.bars[0]?.to]).toEqual([-2, 26]);
});

test('a timed request adds its wait before the proposal, and its response', () => {
  const waterfall = waterfallOf([
    timing('n3', { arrived: -3, responded: 29 }),
    timing('n1', { via: 'n3', synced: 1, acks: { n2: 22, n3: 30 }, committed: 22, done: 23 }),
    timing('n3', { proposed: -4, synced: 26, committed: 22, done: 24 }),
  ], 7, 2, members);
  expect(waterfall?.summary).toMatch(/^This write took 32.0 ms on n3, from arrival to response\./);
  expect(waterfall?.rows[0]).toMatchObject({ text: 'read, checked and queued in 3.0 ms', bars: [{ from: -5, to: -2 }] });
  expect([waterfall?.from, waterfall?.rows.at(-1)?.bars[0]?.to]).toEqual([-5, 27]);
  expect(summaryOf(timing('n1', { arrived: -900, responded: 4 }), timing('n1', { proposed: 0, committed: 2, done: 3, acks: {} }))).toContain('before it was proposed');
});

test('it names the copy that completed the majority', () => {
  const leader = { proposed: 0, committed: 9, done: 10 };
  expect(summaryOf(timing('n1', { ...leader, synced: 9, acks: { n2: 2 } }))).toMatch(/the disk of n1\.$/);
  expect(summaryOf(timing('n1', { ...leader, synced: 1, acks: { n2: 9, n3: 50 } }), timing('n2', { synced: 1 }))).toMatch(/the round trip to n2\.$/);
  expect(summaryOf(timing('n1', { ...leader, synced: 1, acks: { n2: 9 } }))).toMatch(/the acknowledgement of n2\.$/);
});

test('what is unknown is not drawn as zero', () => {
  expect(summaryOf(timing('n2', { synced: 1 }))).toBeUndefined();
  expect(summaryOf(timing('n1', { term: 1, acks: {} }))).toBeUndefined();
  const waterfall = waterfallOf([timing('n1', { synced: 1, acks: {} })], 7, 2, members);
  expect(waterfall?.summary).toBe('The leader did not see this entry committed.');
  expect(waterfall?.rows.map((row) => row.bars.length)).toEqual([1, 0, 0]);
});

test('the nearest timed entry is one that its leader reported', () => {
  const timings = [timing('n1', { index: 4, acks: {} }), timing('n2', { index: 8 }), timing('n1', { index: 16, acks: {} })];
  expect(nearestTimed(timings, 9)?.index).toBe(4);
});
