import { describe, expect, test } from 'vitest';
import { ClusterState } from '../src/recording/cluster';
import type { RecordedEvent } from '../src/recording/format';
import { tours } from '../src/views/lab/tours/all';
import { castOf, isConsistent, isWhole, list, reachedState, successor, troubleOf, type Situation } from '../src/views/lab/tours/tour';

function clusterOf(count: number, leader: string, term = 4): ClusterState {
  const state = new ClusterState();
  const names = Array.from({ length: count }, (_, index) => `n${index + 1}`);
  const members = names.map((name) => ({ name, kind: 'voter', url: `http://127.0.0.1:${2379}` }));
  names.forEach((n, i) => state.apply({ k: 'state', n, t: 1, i, role: n === leader ? 'leader' : 'follower', term, leader, members, last: 9, commit: 9 } as RecordedEvent));
  return state;
}

function situationOf(state: ClusterState, here = 'n1'): Situation {
  const cast = castOf(state, here, true);
  if (!cast) throw new Error('nobody leads');
  return { cast, state, before: state, events: [], answers: [], written: 0, gap: 0, acknowledged: 0, hasBug: false };
}

const became = (n: string, role: string, term: number, t: number) => ({ k: 'state', n, role, term, t, i: t }) as RecordedEvent;

/** There was a split vote, then an election; somebody joined, and a client has its answer. */
function afterwards(situation: Situation): Situation {
  const state = clusterOf(situation.cast.names.length, 'n3', 6);
  const members = [...state.members, { name: 'n9', kind: 'learner' as const, url: '' }];
  state.apply({ k: 'state', n: 'n3', t: 9, i: 9, members, commit: 10 });
  const answer = { request: { node: 'n1', method: 'get' as const, key: 'colour' }, status: 200, value: '12', revision: 3, refusal: '', outcome: undefined, ms: 2, sent: 0 };
  const events = [became('n1', 'candidate', 5, 1), became('n2', 'candidate', 5, 1), became('n1', 'follower', 5, 2)];
  return { ...situation, state, events, answers: [answer] };
}

describe('the parts', () => {
  test.each([[3, ['n2'], 2], [4, ['n2'], 3], [5, ['n2', 'n3'], 3]])('of %i nodes the leader and few others are the minority', (count, minority, quorum) => {
    const cast = castOf(clusterOf(count, 'n2'), 'n1', false);
    expect(cast?.minority).toEqual(minority);
    expect(cast?.quorum).toBe(quorum);
    expect(cast?.majority).toHaveLength(count - minority.length);
    expect(cast?.followers.at(-1)).toBe('n1');
  });
});

describe('what is seen', () => {
  test('a cluster is whole when all follow one leader and nothing is broken', () => {
    const state = clusterOf(5, 'n2');
    expect(isWhole(state)).toBe(true);
    state.apply({ k: 'fault', id: 'a', kind: 'cut', text: 'cuts n1 → n2', n: 'n1', t: 2, i: 9 });
    expect(troubleOf(state)).toBe('a fault is active: cuts n1 → n2');
    state.apply({ k: 'reach', n: 'n4', t: 3, i: 9, up: false });
    expect(troubleOf(state)).toBe('n4 is not responding');
  });

  test('a moment at which a follower has reported more than its leader is not shown', () => {
    const state = clusterOf(3, 'n1');
    const report = (n: string, fields: object) => { state.apply({ k: 'state', n, t: 2, i: 9, ...fields }); return isConsistent(state); };
    expect(report('n3', { last: 10, log: [[10, 3, 'put from an earlier term']] })).toBe(true);
    expect(report('n2', { last: 10, log: [[10, 4, 'put a']] })).toBe(false);
    expect(report('n1', { last: 10 })).toBe(true);
    expect(report('n2', { commit: 10 })).toBe(false);
    expect(report('n1', { commit: 10 })).toBe(true);
  });

  test('a follower that is always ahead of its leader’s report is shown with its previous one', () => {
    const reportsAt = (last: number) => {
      const state = clusterOf(3, 'n1');
      state.apply({ k: 'state', n: 'n1', t: 2, i: 9, last });
      state.apply({ k: 'state', n: 'n2', t: 2, i: 9, last: last + 1, log: [[last + 1, 4, 'put a']] });
      return state;
    };
    const hasCaughtUp = (state: ClusterState) => state.nodes.get('n2')!.last >= state.leader!.last;
    const first = reachedState(reportsAt(10), null, hasCaughtUp)!;
    const second = reachedState(reportsAt(12), first, hasCaughtUp)!;
    expect([first, second].map(isConsistent)).toEqual([false, true]);
    expect([second.leader?.last, second.nodes.get('n2')?.last]).toEqual([12, 11]);

    const laterTerm = reportsAt(12);
    laterTerm.apply({ k: 'state', n: 'n3', t: 3, i: 9, role: 'leader', term: 5 });
    expect(reachedState(laterTerm, first, () => false)).toBeNull();
  });

  test('a new leader counts only in a newer term', () => {
    const before = clusterOf(5, 'n2');
    const situation = situationOf(before);
    expect(successor(situation)).toBeNull();
    expect(successor({ ...situation, state: clusterOf(5, 'n3', 5) })).toBe('n3');
  });

  test('a vote is split when one on each side is a candidate in the same term', () => {
    const [step] = tours.find((tour) => tour.id === 'split-vote')?.steps ?? [];
    const state = clusterOf(5, 'n1');
    const seen = () => step?.until({ ...situationOf(clusterOf(5, 'n1')), state });
    state.apply(became('n2', 'candidate', 8, 3));
    expect(seen()).toBe(false);
    state.apply(became('n4', 'candidate', 9, 4));
    expect(seen()).toBe(false);
    state.apply(became('n4', 'candidate', 8, 5));
    expect(seen()).toBe(false);
    state.apply({ k: 'state', n: 'n2', t: 6, i: 6, votes: ['n2', 'n3'] });
    state.apply({ k: 'state', n: 'n4', t: 6, i: 6, votes: ['n4', 'n5'] });
    expect(seen()).toBe(true);
  });
});

describe.each(tours.map((tour) => [tour.id, tour] as const))('the tour %s', (_, tour) => {
  test.each([3, 5])('speaks in whole sentences on %i nodes', (count) => {
    const situation = situationOf(clusterOf(count, 'n2'));
    const later = afterwards(situation);
    for (const step of tour.steps) {
      const texts = [...step.text(situation), step.look(situation), step.done(later), step.help ?? '', step.button?.(situation) ?? 'none'];
      for (const text of texts) expect(text).not.toMatch(/undefined|null|NaN|\[object| {2}/);
      for (const text of texts.slice(0, -1)) expect(text).toMatch(/[.?!:]$|--lab$/);
    }
  });

  test('does not take anything for done before it has begun', () => {
    const situation = situationOf(clusterOf(5, 'n2'));
    const first = tour.steps.find((step) => step.act);
    expect(first?.until(situation)).toBe(false);
  });
});

test('names stand in a list as people say them', () => {
  expect(list(['n1'])).toBe('n1');
  expect(list(['n1', 'n2', 'n3'])).toBe('n1, n2 and n3');
});
