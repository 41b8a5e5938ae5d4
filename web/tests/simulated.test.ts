import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { readRecording } from '../src/recording/file';
import { lanesOf } from '../src/recording/lanes';
import { Recording } from '../src/recording/recording';

// A run of the simulator that the released build (8ebd899) recorded. Never regenerate it.
//   kvorum sim --scenario web/tests/fixtures/simulated.txt --trace web/tests/fixtures/simulated.jsonl
const file = readFileSync(new URL('./fixtures/simulated.jsonl', import.meta.url));

test('a recording downloaded from a released cluster opens whole', async () => {
  const text = gunzipSync(readFileSync(new URL('./fixtures/8ebd899-live.jsonl.gz', import.meta.url))).toString();
  const recording = new Recording();
  const reading = await readRecording(new Blob([text]).stream(), (events) => recording.add(events));
  expect(reading).toMatchObject({ events: text.trim().split('\n').length - 1, problems: [] });

  const during = recording.stateAt((lanesOf(recording).faults[0]?.from ?? 0) + 1);
  expect([during.nodes.size, during.activeFaults.length]).toEqual([3, 1]);
});

test('a run of the simulator plays: a leader is cut off, another one comes, and one history is left', async () => {
  const recording = new Recording();
  const reading = await readRecording(new Blob([file]).stream(), (events) => recording.add(events));
  expect(reading).toMatchObject({ header: { source: 'simulator' }, problems: [] });

  const fault = lanesOf(recording).faults[0];
  if (!fault) throw new Error('There is no fault.');
  const before = recording.stateAt(fault.from - 1);
  const old = before.leader;
  if (!old) throw new Error('Nobody leads.');
  expect(before.nodes.size).toBe(5);

  // Before it comes back its log ends with what nobody else has.
  const parted = recording.stateAt(fault.to - 1);
  expect(parted.activeFaults.map((one) => one.text)).toEqual([`${old.name}, the leader, is cut off from all others`]);
  expect(parted.leader?.name).not.toBe(old.name);
  const last = parted.nodes.get(old.name)?.last ?? 0;
  expect(last).toBeGreaterThan(parted.nodes.get(old.name)?.commit ?? 0);

  const logs = [...recording.stateAt(fault.to + 1000).nodes.values()].map((node) => JSON.stringify(node.log.slice(-3)));
  expect(new Set(logs).size).toBe(1);
  expect(lanesOf(recording).violations).toEqual([]);
});
