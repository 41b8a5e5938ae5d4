import { describe, expect, test } from 'vitest';
import { MadeUpCluster } from '../dev/cluster';
import { ClusterState, mergeLog, type NodeState } from '../src/recording/cluster';
import type { FaultEvent, LogCell, RecordedEvent, StateEvent } from '../src/recording/format';
import { lanesOf, lateText, rowsOf } from '../src/recording/lanes';
import { Recording } from '../src/recording/recording';
import { sentence, Story } from '../src/recording/words';
import { wordsOf } from '../src/views/cluster/NodeView';

function played(ms: number, act?: (cluster: MadeUpCluster) => void): RecordedEvent[] {
  const cluster = new MadeUpCluster(5, 0);
  cluster.run(ms / 2);
  act?.(cluster);
  cluster.run(ms);
  return cluster.events;
}

function shuffled<T>(items: readonly T[]): T[] {
  let seed = 1;
  return items.map((item) => [(seed = (seed * 48271) % 2147483647), item] as const).sort((a, b) => a[0] - b[0]).map(([, item]) => item);
}

const state = (t: number, fields: Partial<StateEvent>): RecordedEvent => ({ t, n: 'n1', i: t, k: 'state', ...fields });

describe('a recording', () => {
  test('holds events in order, however they arrive, and each once', () => {
    const events = played(20_000);
    const recording = new Recording();
    recording.add(shuffled(events));
    for (const event of shuffled(events).slice(0, 2000)) recording.add([event]);
    expect(recording.length).toBe(events.length);
    expect([...recording].every((event, index) => index === 0 || (recording.event(index - 1) as RecordedEvent).t <= event.t)).toBe(true);
  });

  test('knows the cluster at any time, whichever was asked for before', () => {
    const recording = new Recording();
    recording.add(played(60_000, (cluster) => cluster.stop('n1')));
    expect(recording.length).toBeGreaterThan(4096); // More than one checkpoint.
    for (const count of shuffled(Array.from({ length: 9 }, (_, index) => Math.floor((recording.length * index) / 8)))) {
      const plain = new ClusterState();
      for (let index = 0; index < count; index++) plain.apply(recording.event(index) as RecordedEvent);
      expect(recording.stateAfter(count)).toEqual(plain);
    }
  });

  test('takes a late event into states that were asked for before it came', () => {
    const recording = new Recording();
    recording.add([state(1, { term: 1 }), state(9, { commit: 5 })]);
    expect(recording.stateAt(9).nodes.get('n1')?.term).toBe(1);
    recording.add([state(5, { term: 2 })]);
    expect(recording.stateAt(9).nodes.get('n1')).toMatchObject({ term: 2, commit: 5 });
    expect(recording.stateAt(4).nodes.get('n1')?.term).toBe(1);
  });

  test('that is full loses its oldest messages first, and still knows the state', () => {
    const events = played(60_000);
    const whole = new Recording();
    whole.add(events);
    const small = new Recording(Math.floor(events.length * 0.7));
    small.add(events);
    expect(small.length).toBeLessThanOrEqual(Math.floor(events.length * 0.7));
    expect(small.dropped).toBe(events.length - small.length);
    expect(small.stateAt(60_000).nodes.get('n3')).toEqual(whole.stateAt(60_000).nodes.get('n3'));
    expect([...small].filter((event) => event.k === 'note')).toEqual(events.filter((event) => event.k === 'note'));
  });

  test('that is far too small still begins with a whole state', () => {
    const small = new Recording(100);
    small.add(played(60_000));
    expect(small.length).toBeLessThanOrEqual(100);
    expect(small.stateAfter(0).nodes.size).toBe(5);
  });
});

describe('a cluster', () => {
  test('counts the votes that arrive between two states', () => {
    const cluster = new ClusterState();
    cluster.apply(state(1, { role: 'candidate', term: 2, votes: ['n1'] }));
    cluster.apply({ t: 2, n: 'n1', i: 2, k: 'message', from: 'n2', m: 'VoteReply', term: 2, granted: true });
    cluster.apply({ t: 2, n: 'n1', i: 3, k: 'message', from: 'n3', m: 'VoteReply', term: 2, granted: false });
    expect(cluster.nodes.get('n1')?.votes).toEqual(['n1', 'n2']);
    cluster.apply(state(3, { role: 'leader' }));
    expect(cluster.nodes.get('n1')?.votes).toEqual([]);
  });

  test('keeps who has lost a connection until there is one again', () => {
    const cluster = new ClusterState();
    const lost = () => cluster.nodes.get('n1')?.unconnected;
    for (const fields of [{ unconnected: ['n2'] }, { commit: 3 }]) cluster.apply(state(1, fields));
    expect(lost()).toEqual(['n2']);
    cluster.apply(state(2, { unconnected: [] }));
    expect(lost()).toEqual([]);
  });

  test('has a fault once, however many nodes tell of it, and not again after its end', () => {
    const cluster = new ClusterState();
    const fault = (n: string, t: number): RecordedEvent => ({ t, n, i: t, k: 'fault', id: 'f', kind: 'cut', text: 'cuts n1 → n2', from: ['n1'], to: ['n2'] });
    cluster.apply(fault('n1', 1));
    cluster.apply(fault('n2', 2));
    expect(cluster.activeFaults).toHaveLength(1);
    cluster.apply({ t: 3, n: 'n1', i: 3, k: 'healed', id: 'f' });
    cluster.apply(fault('n3', 4));
    expect(cluster.activeFaults).toHaveLength(0);
  });

  test('that is simulated begins at 0, and its nodes have told their state then', () => {
    const cluster = new ClusterState();
    const members = ['n1', 'n3'].map((name) => ({ name, kind: 'voter' as const, url: '' }));
    cluster.apply(state(0, { role: 'follower', term: 0, members }));
    cluster.apply({ ...state(0, { role: 'follower', members: [] }), n: 'n2' });
    const words = () => cluster.present.map((node) => [node.name, wordsOf(node, cluster)[0]]);
    expect(words()).toEqual([['n1', 'follower'], ['n3', 'no data yet'], ['n2', 'not a member']]);
    for (const n of ['n1', 'n2']) cluster.apply({ t: 5000, n, i: 9, k: 'reach', up: false });
    expect(words()).toEqual([['n1', 'unreachable'], ['n3', 'no data yet']]);
    expect(wordsOf(cluster.nodes.get('n1') as NodeState, cluster)[1]).toBe('seen 5.0 s ago');
  });

  test('knows a node whose recording was lost by what the others tell', () => {
    const cluster = new ClusterState();
    const members = ['n1', 'n2', 'n3'].map((name) => ({ name, kind: 'voter' as const, url: '' }));
    const heard = (t: number, from: string): RecordedEvent => ({ t, n: 'n1', i: t, k: 'message', from, m: 'Heartbeat' });
    const words = (name: string) => wordsOf(cluster.nodes.get(name) as NodeState, cluster);
    cluster.apply(state(1, { role: 'follower', term: 4, leader: 'n3', commit: 7, members }));
    expect(cluster.leader).toMatchObject({ name: 'n3', term: 4, commit: 7 });
    expect([words('n2'), words('n3')]).toEqual([['no data yet'], ['leader', 'term 4', 'not recorded']]);
    cluster.apply(heard(2, 'n2'));
    cluster.apply(state(3, { role: 'leader', term: 5, leader: 'n1', peers: { n2: { match: 6, next: 7, state: 'replicate' } } }));
    expect([words('n2'), words('n3')]).toEqual([['running', 'not recorded'], ['running', 'not recorded']]);
    expect(cluster.nodes.get('n2')?.last).toBe(6);
    cluster.apply(heard(4000, 'n2'));
    expect([words('n2')[0], words('n3')[0]]).toEqual(['running', 'unreachable']);
  });

  test('replaces the tail of a log that another leader overwrote', () => {
    const log = (...cells: [number, number][]): LogCell[] => cells.map(([index, term]) => [index, term, '']);
    expect(mergeLog(log([1, 1], [2, 1], [3, 1]), log([2, 2]), 2)).toEqual(log([1, 1], [2, 2]));
    expect(mergeLog(log([1, 1], [2, 1], [3, 1]), [], 1)).toEqual(log([1, 1]));
    expect(mergeLog(log([1, 1]), undefined, 1)).toEqual(log([1, 1]));
  });
});

describe('lanes', () => {
  test('say who led when, and how long a fault lasted', () => {
    const recording = new Recording();
    recording.add([
      state(0, { role: 'follower', term: 1 }), state(5, { role: 'leader', term: 2 }), state(6, { commit: 3 }),
      { t: 7, n: 'n1', i: 7, k: 'fault', id: 'f', kind: 'isolate', text: 'isolates n1', nodes: ['n1'] },
      { t: 8, n: 'n1', i: 8, k: 'reach', up: false }, { t: 9, n: 'n2', i: 9, k: 'healed', id: 'f' },
    ]);
    const lanes = lanesOf(recording);
    expect(lanes.nodes.get('n1')).toMatchObject([
      { from: 0, to: 5, role: 'follower' }, { from: 5, to: 8, role: 'leader', up: true }, { from: 8, to: Infinity, up: false },
    ]);
    expect(lanes.faults).toMatchObject([{ from: 7, to: 9 }]);
  });

  test('name the recordings that begin late, and not nodes that are new', () => {
    const recording = new Recording();
    const others = (t: number, n: string, term: number): RecordedEvent => ({ ...state(t, { term }), n });
    recording.add([
      state(0, { term: 3 }), others(9000, 'n2', 3), { t: 60_000, n: 'n3', i: 1, k: 'note', event: 'started', text: 'starts in term 3' },
      others(60_001, 'n3', 3), others(70_000, 'n4', 4), others(80_000, 'n5', 0), others(90_000, 'n3', 4),
    ]);
    const { late } = lanesOf(recording);
    expect(lateText(late, (t) => `${t / 1000} s`)).toBe(
      'What n3 did before 60.001 s (when it was started), and n4 did before its lane begins is only known from the other nodes.');
  });

  test('put faults of the same time under each other', () => {
    const band = (from: number, to: number) => ({ id: '', text: '', from, to });
    expect(rowsOf([band(0, 5), band(1, 2), band(3, 9), band(6, 7)], 3)).toEqual([0, 1, 1, 0]);
  });
});

test('that a node is reached is only told after it was not', () => {
  const story = new Story();
  const reach = (t: number, up: boolean): RecordedEvent => ({ t, n: 'n1', i: t, k: 'reach', up });
  expect([reach(1, true), reach(2, false), reach(3, true), reach(4, true)].map((event) => story.takes(event))).toEqual([false, true, true, false]);
});

test('the end of a fault says which one it was, where that is known', () => {
  const healed: RecordedEvent = { t: 2, n: 'n1', i: 2, k: 'healed', id: 'n1-7' };
  const fault: FaultEvent = { t: 1, n: 'n1', i: 1, k: 'fault', id: 'n1-7', kind: 'stop', text: 'stops n5' };
  expect(sentence(healed, fault)).toMatchObject({ who: 'ended:', text: 'stops n5' });
  expect(sentence(healed)).toMatchObject({ who: 'ended:', text: 'an injected fault that began before these events' });
});
