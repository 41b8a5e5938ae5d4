import { expect, test } from 'vitest';
import type { RecordedEvent } from '../src/recording/format';
import { GapFinder } from '../src/recording/gap';

const hour = 3_600_000;

/** A page that heard three nodes until `until`, and then a new connection that begins with what is told. */
function gapAfter(until: number, told: [node: string, t: number][], connectedAt = 0) {
  const gaps = new GapFinder();
  const hear = (n: string, t: number, k = 'metrics') => gaps.hear({ k, n, t, i: t } as RecordedEvent);
  gaps.begin();
  for (let t = until - 5000; t <= until; t += 500) for (const node of ['n1', 'n2', 'n3']) hear(node, t);
  expect(gaps.end(until)).toBeNull(); // The first connection has nothing before it.
  gaps.begin();
  hear('n1', until + hour, 'reach');
  for (const [node, t] of told) hear(node, t);
  return gaps.end(connectedAt);
}

test('a page that slept for an hour knows what it has missed', () => {
  expect(gapAfter(10_000, [['n2', hour], ['n1', hour + 100], ['n2', hour + 500], ['n3', hour + 200]])).toEqual({ from: 10_000, to: hour });
});

test('nothing is missed when a connection begins with what was heard before', () => {
  expect(gapAfter(10_000, [['n1', 8000], ['n1', 12_000], ['n2', 11_000]])).toBeNull();
});

test('a node that was away is no gap while others go on', () => {
  expect(gapAfter(10_000, [['n3', hour], ['n1', 10_500], ['n2', 9000]])).toBeNull();
});

test('nodes that were never heard before say nothing of a gap', () => {
  expect(gapAfter(10_000, [['n4', hour]])).toBeNull();
});

test('a gap lasts until the new connection, although that begins with earlier events', () => {
  expect(gapAfter(10_000, [['n1', 17_000], ['n1', 57_000]], 57_000)).toEqual({ from: 10_000, to: 57_000 });
});

test('the repeated last events of a dead node hide no gap', () => {
  expect(gapAfter(10_000, [['n3', 8000], ['n1', hour]])).toEqual({ from: 10_000, to: hour });
});
