import { describe, expect, test } from 'vitest';
import { ClusterState } from '../src/recording/cluster';
import { linkTroubles } from '../src/recording/faults';
import type { RecordedEvent } from '../src/recording/format';
import { Recording } from '../src/recording/recording';
import { entriesBehind } from '../src/recording/series';
import { duration } from '../src/recording/words';
import { Flights } from '../src/views/cluster/flight';
import { between, ringLayout } from '../src/views/cluster/layout';
import { logWindow, newestIndex } from '../src/views/cluster/logWindow';
import { electionIn } from '../src/views/cluster/election';

const message = (t: number, from: string, n: string, m = 'AppendEntries'): RecordedEvent => ({ t, n, i: t, k: 'message', from, m });

const inFlight = (events: RecordedEvent[], now: number, span: number) => {
  const recording = new Recording();
  recording.add(events);
  return new Flights().at(recording, now, span, false);
};

describe('messages under way', () => {
  test('arrive when they were recorded', () => {
    const events = [message(100, 'n1', 'n2')];
    expect(inFlight(events, 60, 50).map((one) => one.share)).toEqual([0.2]);
    expect(inFlight(events, 40, 50)).toEqual([]);
    expect(inFlight(events, 101, 50)).toEqual([]);
  });

  test('never answer what has not arrived', () => {
    const events = [message(100, 'n1', 'n2'), message(101, 'n2', 'n1', 'AppendReply')];
    expect(inFlight(events, 99, 50).map((one) => one.message.m)).toEqual(['AppendEntries']);
    expect(inFlight(events, 105, 50).map((one) => one.message.m)).toEqual(['AppendReply']);
  });

  test('are seen as they come while the picture goes on', () => {
    const [recording, flights] = [new Recording(), new Flights()];
    recording.add([message(100, 'n1', 'n2')]);
    expect(flights.at(recording, 90, 50, false).map((one) => one.message.t)).toEqual([100]);
    recording.add([message(130, 'n1', 'n3')]);
    expect(flights.at(recording, 105, 50, false).map((one) => one.message.t)).toEqual([130]);
    expect(flights.at(new Recording(), 105, 50, false)).toEqual([]);
  });
});

describe('the table of logs', () => {
  const cluster = new ClusterState();
  const tell = (n: string, fields: object) => cluster.apply({ t: 1, n, i: 1, k: 'state', ...fields } as RecordedEvent);
  tell('n1', { role: 'leader', commit: 3, last: 4, log: [[2, 1, 'b'], [3, 1, 'c'], [4, 2, 'd']], peers: { n2: { match: 3, next: 5, state: '' } } });
  tell('n2', { commit: 2, last: 3, start: 1, log: [[3, 1, 'c']] });

  test('knows a committed entry from any node that told of it', () => {
    const rows = logWindow(cluster, 4, 4);
    expect(rows.map((row) => row.cells.map((cell) => `${cell.kind} ${cell.text}`))).toEqual([
      ['unknown ', 'committed b', 'committed c', 'open d'], ['snapshot ', 'committed b', 'open c', 'none '],
    ]);
    expect(rows.map((row) => [row.match, row.next])).toEqual([[null, null], [3, 5]]);
  });

  test('follows the newest entry, or the many when one rushes ahead', () => {
    expect(newestIndex(cluster)).toBe(4);
    const rushing = cluster.copy();
    rushing.apply({ t: 2, n: 'n1', i: 2, k: 'state', last: 900 });
    expect(newestIndex(rushing)).toBe(3);
  });
});

describe('faults', () => {
  test('of a partition lie on the links between its groups, in both directions', () => {
    const cluster = new ClusterState();
    cluster.apply({ t: 1, n: 'n1', i: 1, k: 'fault', id: 'p', kind: 'partition', text: '', groups: [['n1'], ['n2', 'n3']] });
    expect([...linkTroubles(cluster).keys()].sort()).toEqual(['n1>n2', 'n1>n3', 'n2>n1', 'n3>n1']);
  });

  test('that only slow a link do not hide a cut', () => {
    const cluster = new ClusterState();
    const link = { from: ['n1'], to: ['n2'], text: '' };
    cluster.apply({ t: 1, n: 'n1', i: 1, k: 'fault', id: 'a', kind: 'cut', ...link });
    cluster.apply({ t: 1, n: 'n1', i: 2, k: 'fault', id: 'b', kind: 'delay', amount: 200, ...link });
    expect(linkTroubles(cluster).get('n1>n2')?.kind).toBe('cut');
  });
});

test('a ring stands inside of its frame, with the first node at the top', () => {
  for (const [width, height] of [[880, 360], [340, 320], [600, 260]] as const) {
    const { places, radius } = ringLayout(['n10', 'n2', 'n1', 'n3', 'n4', 'n5', 'n6'], width, height);
    expect([...places.keys()].slice(0, 2)).toEqual(['n1', 'n2']);
    for (const { x, y } of places.values()) {
      expect(x - radius).toBeGreaterThanOrEqual(0);
      expect(x + radius).toBeLessThanOrEqual(width);
      expect(y - radius).toBeGreaterThanOrEqual(0);
      expect(y + radius).toBeLessThanOrEqual(height);
    }
  }
});

test('durations are as people say them', () => {
  expect([340, 2400, 60_000, 192_000, 7_500_000].map(duration)).toEqual(['340 ms', '2.4 s', '1 min', '3 min 12 s', '2 h 5 min']);
});

describe('an election that is shown slowly', () => {
  const state = (t: number, n: string, role: string): RecordedEvent => ({ t, n, i: t, k: 'state', role } as RecordedEvent);
  const events = [
    state(90, 'n1', 'leader'), state(100, 'n2', 'pre-candidate'), message(102, 'n2', 'n3', 'RequestVote'), state(103, 'n1', 'leader'),
    message(104, 'n3', 'n2', 'VoteReply'), state(105, 'n2', 'candidate'), state(110, 'n2', 'leader'), message(111, 'n4', 'n2', 'VoteReply'),
  ];

  test('ends when the candidate leads, not when another leader tells of itself', () => {
    expect(electionIn(events, 95, 101)).toEqual([99, 112.5]);
  });

  test('is not a failed pre-vote, unless that is asked for', () => {
    expect(electionIn(events.slice(0, 5), 95, 101)).toBeNull();
    expect(electionIn(events.slice(0, 5), 95, 101, true)).toEqual([99.6, 105]);
  });

  test('is not begun before its time, nor in its middle', () => {
    expect(electionIn(events, 80, 99)).toBeNull();
    expect(electionIn(events, 100, 101)).toBeNull();
  });
});

test('nodes move to a new layout gradually, except new and dragged ones', () => {
  const from = ringLayout(['n1', 'n2', 'n3'], 800, 400);
  const to = { ...ringLayout(['n1', 'n2', 'n3', 'n4'], 800, 400), dragged: 'n3' };
  const { places } = between(from, to, 0.5);
  expect(places.get('n2')?.y).toBeCloseTo(((from.places.get('n2')?.y ?? NaN) + (to.places.get('n2')?.y ?? NaN)) / 2);
  expect([places.get('n3'), places.get('n4')]).toEqual([to.places.get('n3'), to.places.get('n4')]);
});

test('a restarted leader has an unknown commit index, not one of zero', () => {
  const state = new ClusterState();
  const tell = (n: string, role: 'leader' | 'follower', commit: number) => state.apply({ t: 1, i: 0, n, k: 'state', role, term: 2, commit, last: 2 });
  tell('n1', 'leader', 0);
  expect(state.committed).toBeNull();
  tell('n2', 'follower', 1);
  expect(state.committed).toBe(1);
  expect(entriesBehind('n2', state)).toBeUndefined();
});
