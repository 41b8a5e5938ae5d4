import { describe, expect, it } from 'vitest';
import { ClusterState } from '../src/recording/cluster';
import type { MetricsEvent, RecordedEvent, StateEvent } from '../src/recording/format';
import { Recording } from '../src/recording/recording';
import { entriesBehind, Series, seriesOf } from '../src/recording/series';

const start = 1_800_000_000_000;
const metrics = (n: string, second: number, figures: Record<string, unknown>): MetricsEvent => ({ t: start + second * 1000, n, i: second, k: 'metrics', ...figures });
const state = (n: string, second: number, fields: Partial<StateEvent>): StateEvent => ({ t: start + second * 1000, n, i: second, k: 'state', ...fields });
const empty = new ClusterState();

function seen(events: RecordedEvent[]): Series {
  const series = new Series();
  const cluster = new ClusterState();
  for (const event of events) {
    series.see(event, cluster);
    cluster.apply(event);
  }
  return series;
}

const seconds = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);
const values = (series: Series, name: Parameters<Series['points']>[1], from: number, to: number) => series.points(['n1'], name, start + from * 1000, start + to * 1000).y[0];

describe('figures', () => {
  it('make rates of counters, and none over a new beginning', () => {
    const series = seen([...seconds(0, 10).map((second) => metrics('n1', second, { writes: second * 50 })), metrics('n1', 10, { writes: 3 }), metrics('n1', 11, { writes: 13 }), metrics('n1', 12, { writes: 23 })]);
    expect(values(series, 'writes', 2, 14)).toEqual([50, 50, 50, 50, 10, 10]);
  });

  it('leave gaps where a node told nothing, never zeros', () => {
    const series = seen([...seconds(0, 6), ...seconds(14, 20)].map((second) => metrics('n1', second, { memory_bytes: 7 })));
    expect(values(series, 'memory', 0, 20)).toEqual([7, 7, 7, null, null, null, null, 7, 7, 7]);
    expect(series.latest('n1', 'memory', start + 20_000)).toBe(7);
    expect(series.latest('n1', 'memory', start + 30_000)).toBeNull();
    expect(values(series, 'writes', 0, 8)).toEqual([null, null, null, null]);
  });

  it('bridge a moment that was only late', () => {
    const series = seen([0, 1, 4, 5, 6].map((second) => metrics('n1', second, { cpu: second })));
    expect(values(series, 'cpu', 0, 8)).toEqual([0.5, 2.5, 4.5, 6]);
  });

  it('keep the peaks of what is slowest over a long time', () => {
    const series = seen(seconds(0, 720).map((ten) => metrics('n1', ten * 10, { write_ms: { p50: 1, p90: 2, p99: ten === 300 ? 900 : 3 } })));
    expect(Math.max(...(values(series, 'write99', 0, 7200) as number[]))).toBe(900);
    expect(Math.max(...(values(series, 'write50', 0, 7200) as number[]))).toBe(1);
  });

  it('of two days take no more room than those of one, and a day can be seen', () => {
    const series = new Series();
    for (let second = 0; second < 2 * 86_400; second += 30) series.see(metrics('n1', second, { keys: second }), empty);
    expect(series.from).toBeGreaterThan(start + 22 * 3_600_000);
    const day = series.points(['n1'], 'keys', start + 86_400_000, start + 2 * 86_400_000);
    expect(day.x).toHaveLength(1440);
    expect(day.y[0]?.every((value) => value !== null)).toBe(true);
  });

  it('from a recording fill what is not known, and are never counted twice', () => {
    const events = seconds(0, 60).map((second) => metrics('n1', second, { writes: second * 10, keys: second }));
    const series = seen(events.slice(30));
    const recording = new Recording();
    recording.add(events);
    const before = values(series, 'keys', 40, 60);
    series.merge(seriesOf(recording));
    series.merge(seriesOf(recording));
    expect(values(series, 'keys', 40, 60)).toEqual(before);
    expect(values(series, 'writes', 4, 60)?.every((rate) => rate === 10)).toBe(true);
  });
});

it('what a page could not say when its stream began is filled from the recording', () => {
  // A stream begins with the newest half a minute of one node after the other: who leads is not known yet.
  const follower = seconds(0, 30).flatMap((second) => [state('n1', second, { role: 'follower', commit: 5, applied: 5 }), metrics('n1', second, {})]);
  const leader = seconds(0, 60).map((second) => state('n2', second, { role: 'leader', term: 1, commit: 5, peers: { n1: { match: 5, next: 6, state: 'replicate' } } }));
  const series = seen([...follower, ...leader]);
  expect(values(series, 'behind', 2, 30)?.every((value) => value === null)).toBe(true);
  const recording = new Recording();
  recording.add([...follower, ...leader]);
  series.merge(seriesOf(recording));
  expect(values(series, 'behind', 2, 30)?.every((value) => value === 0)).toBe(true);
});

describe('a restart', () => {
  const members = ['n1', 'n2', 'n3'].map((name) => ({ name, kind: 'voter' })) as StateEvent['members'];
  const idle = (from: number, to: number) => seconds(from, to).flatMap((second) => ['n2', 'n3'].map((n) => metrics(n, second, { writes: 0 })));

  it('leaves a gap in the total while the node ran unrecorded, and none while it was down', () => {
    const series = seen([
      state('n2', 0, { members }), ...idle(0, 8),
      state('n2', 8, { members, unconnected: ['n1'] }), ...idle(8, 12),
    ]);
    const [nodes, from, to] = [['n1', 'n2', 'n3'], start + 2000, start + 12_000];
    const lines = series.points(nodes, 'writes', from, to).y;
    expect(series.whereComplete(nodes, lines, from, to)[1]).toEqual([null, null, null, 0, 0]);
  });

  it('makes no rate of two processes\' counters', () => {
    const series = seen([metrics('n1', 0, { writes: 5, uptime_seconds: 90 }), metrics('n1', 3, { writes: 905, uptime_seconds: 1 })]);
    expect(values(series, 'writes', 2, 4)).toEqual([null]);
  });

  it('is not bridged in a long time range', () => {
    const series = seen([30, 150].map((second) => metrics('n1', second, { cpu: 1 })));
    expect(values(series, 'cpu', 0, 7200)?.slice(0, 3)).toEqual([1, null, 1]);
  });

  it('of the winner does not hide its elections', () => {
    const follows = (n: string, second: number, leader: string | null, term: number) => state(n, second, { role: 'follower', leader, term });
    const series = seen([
      follows('n2', 0, 'n3', 1), follows('n2', 5, 'n1', 2), follows('n2', 8, null, 2), follows('n2', 9, 'n1', 3), follows('n3', 10, 'n1', 3),
      follows('n2', 20, 'n3', 4), follows('n1', 29, null, 3), follows('n1', 30, 'n3', 4),
    ]);
    expect(series.leaderChanges(start, start + 60_000).map((one) => [one.node, one.term, one.t - start]))
      .toEqual([['n1', 2, 5000], ['n1', 3, 9000], ['n3', 4, 20_000]]);
  });
});

describe('leader changes', () => {
  it.each([[0, 1, 0], [0, 3, 0], [7, 3, 1]])('do not include the first election: with %i entries, term %i makes %i', (last, term, changes) => {
    const series = seen([
      state('n1', 0, { role: 'candidate', term, last }), state('n2', 1, { role: 'follower', leader: 'n1', term }),
      state('n1', 1, { role: 'leader', term, last: last + 1 }),
    ]);
    expect(series.leaderChanges(start, start + 60_000)).toHaveLength(changes);
  });

  it('are elections that were seen, once for each term', () => {
    const events = [
      state('n1', 0, { role: 'leader', term: 3 }), state('n2', 0, { role: 'follower', term: 3 }),
      state('n2', 5, { role: 'leader', term: 4 }), state('n2', 6, { role: 'leader', term: 4 }), state('n1', 9, { role: 'leader', term: 5 }),
    ];
    const series = seen(events);
    series.merge(seen(events));
    expect(series.leaderChanges(start, start + 60_000).map((one) => [one.node, one.term])).toEqual([['n2', 4], ['n1', 5]]);
    expect(series.leaderChanges(start + 6000, start + 60_000)).toHaveLength(1);
  });
});

it('a follower is behind by what it lacks and what it has not applied', () => {
  const cluster = new ClusterState();
  cluster.apply(state('n1', 0, { role: 'leader', commit: 100, applied: 100, peers: { n2: { match: 90, next: 91, state: 'replicate' }, n3: { match: 120, next: 121, state: 'replicate' } } }));
  cluster.apply(state('n2', 0, { role: 'follower', commit: 88, applied: 85 }));
  cluster.apply(state('n3', 0, { role: 'follower', commit: 100, applied: 100 }));
  expect(entriesBehind('n1', cluster)).toBeUndefined();
  expect(entriesBehind('n2', cluster)).toBe(13);
  expect(entriesBehind('n3', cluster)).toBe(0);
  expect(entriesBehind('n4', cluster)).toBeUndefined();
});
