import { describe, expect, test } from 'vitest';
import { wire } from '../src/lab/wire';
import { ClusterState } from '../src/recording/cluster';
import type { RecordedEvent } from '../src/recording/format';
import { again, kinds, requestAmount, wrongAmount } from '../src/views/lab/faultKinds';
import { groupsOf, islandAt, islandLayout, isSame, moved, nextGroup } from '../src/views/lab/groups';
import { served } from '../src/views/lab/served';
import { fateOf, Tally, writesMax } from '../src/views/lab/tally';

const names = ['n1', 'n2', 'n3', 'n4', 'n5'];

function five(...more: Record<string, unknown>[]): ClusterState {
  const state = new ClusterState();
  const members = names.map((name) => ({ name, kind: 'voter', url: '' }));
  names.forEach((n, index) => state.apply({
    k: 'state', n, t: 10, i: index, role: n === 'n1' ? 'leader' : 'follower', term: 3, leader: 'n1', members, last: 7, commit: 7,
  } as RecordedEvent));
  for (const event of more) state.apply({ n: 'n1', t: 20, i: 99, ...event } as unknown as RecordedEvent);
  return state;
}

describe('groups', () => {
  test('a whole cluster is one group', () => {
    expect(groupsOf(five(), names)).toEqual([names]);
  });

  test('a partition that lasts makes them; a node that it does not name speaks with all', () => {
    const split = { k: 'fault', id: 'a', kind: 'partition', text: '', groups: [['n1'], ['n2', 'n3', 'n4']] };
    expect(groupsOf(five(split), names)).toEqual([['n1'], ['n2', 'n3', 'n4', 'n5']]);
    expect(groupsOf(five(split, { k: 'healed', id: 'a' }), names)).toEqual([names]);
  });

  test('moving the last node of a group ends the group', () => {
    expect(moved([['n1'], ['n2', 'n3']], 'n1', 1)).toEqual([['n1', 'n2', 'n3']]);
    expect(moved([['n1', 'n2', 'n3']], 'n2', 1)).toEqual([['n1', 'n3'], ['n2']]);
    expect(isSame([['n2', 'n1'], ['n3']], [['n3'], ['n1', 'n2']])).toBe(true);
  });

  test('one key brings a node into every group, a new one, and back', () => {
    let groups = [['n1', 'n2', 'n3']];
    const seen = new Set<string>();
    for (let press = 0; press < 4; press++) {
      seen.add(JSON.stringify(groups));
      groups = moved(groups, 'n2', nextGroup(groups, 'n2'));
    }
    expect(seen.size).toBe(2);
    expect(groups).toEqual([['n1', 'n2', 'n3']]);
  });

  test.each([[900, 400], [360, 420]])('every node stands on its own island at %i × %i', (width, height) => {
    const groups = [['n1', 'n2'], ['n3', 'n4', 'n5']];
    const layout = islandLayout(groups, 5, width, height);
    groups.forEach((group, index) => {
      for (const name of group) {
        const place = layout.places.get(name);
        expect(islandAt(layout, place?.x ?? 0, place?.y ?? 0)).toBe(index);
      }
    });
    expect(layout.islands).toHaveLength(3);
    expect(islandLayout(names.map((name) => [name]), 5, width, height).islands).toHaveLength(5);
  });

  test.each(['n1 n2|n3 n4 n5', 'n1 n2 n3|n4 n5', 'n1|n2 n3 n4 n5', 'n1 n2 n3 n4|n5', 'n1|n2 n3', 'n1|n2 n3|n4 n5', 'n1|n2|n3'])(
    'of %s no link runs through a node that it does not belong to', (text) => {
      const { places, radius } = islandLayout(text.split('|').map((group) => group.split(' ')), 5, 836, 446);
      const all = [...places.values()];
      for (const a of all) {
        for (const b of all) {
          for (const other of all) {
            if (a === b || other === a || other === b) continue;
            const [dx, dy, length] = [b.x - a.x, b.y - a.y, Math.hypot(b.x - a.x, b.y - a.y)];
            const along = ((other.x - a.x) * dx + (other.y - a.y) * dy) / length;
            if (along <= 0 || along >= length) continue;
            expect(Math.abs((other.x - a.x) * dy - (other.y - a.y) * dx) / length).toBeGreaterThan(radius);
          }
        }
      }
    },
  );
});

describe('faults', () => {
  test('amounts are written as people do and sent as the node expects them', () => {
    const share = kinds.find((kind) => kind.kind === 'drop')?.amount;
    const width = kinds.find((kind) => kind.kind === 'bandwidth')?.amount;
    expect(requestAmount(share, 30)).toBe(0.3);
    expect(requestAmount(width, 20)).toBe(20_000);
    expect(wrongAmount(share, 130)).toBe('Expected 0 to 100 %.');
    expect(wrongAmount(share, null)).toBe('Expected a number.');
    expect(wrongAmount(undefined, null)).toBe('');
  });

  test('what has ended can be done once more, unless it was over by itself', () => {
    const fault = { k: 'fault' as const, n: 'n1', t: 1, i: 1, id: 'a', text: '', ended: null };
    expect(again({ ...fault, kind: 'delay', from: ['n1'], to: ['n2'], amount: 50 })).toEqual({ kind: 'delay', from: ['n1'], to: ['n2'], amount: 50 });
    expect(again({ ...fault, kind: 'stop', nodes: ['n1'] })).toEqual({ kind: 'stop', nodes: ['n1'] });
    expect(again({ ...fault, kind: 'kill', nodes: ['n1', 'n2'], until: 5001 })).toEqual({ kind: 'kill', nodes: ['n1', 'n2'], seconds: 5 });
    expect(again({ ...fault, kind: 'drop-next', from: ['n1'], to: ['n2'] })).toBeNull();
  });
});

describe('the test writer', () => {
  test('the longest gap is between two writes that succeeded, and grows while none does', () => {
    const tally = new Tally();
    const write = (from: number, to: number, fate: 'written' | 'refused') => tally.end(tally.begin(from), to, fate);
    write(0, 10, 'written');
    write(100, 110, 'written');
    write(200, 900, 'refused');
    tally.begin(1000);
    expect(tally.gap(1500)).toBe(1390);
    expect(tally.counts).toEqual({ written: 2, refused: 1, unknown: 0 });
  });

  test('a rest is no gap, and old writes are forgotten', () => {
    const tally = new Tally();
    tally.end(tally.begin(0), 1, 'written');
    tally.rest();
    for (let at = 50_000; at < 50_000 + writesMax + 10; at++) tally.end(tally.begin(at), at, 'written');
    expect(tally.gap(55_000)).toBeLessThanOrEqual(1000);
    expect(tally.writes).toHaveLength(writesMax);
    expect(tally.count).toBe(writesMax + 11);
  });

  test('only what a node says for sure counts as refused', () => {
    expect(fateOf(204, undefined)).toBe('written');
    expect(fateOf(503, 'not-proposed')).toBe('refused');
    expect(fateOf(503, 'no-effect')).toBe('refused');
    expect(fateOf(503, 'unknown')).toBe('unknown');
    expect(fateOf(0, undefined)).toBe('unknown');
  });
});

describe('requests', () => {
  test('keys with slashes and signs stay one key', () => {
    expect(wire({ node: 'n1', method: 'put', key: 'a/b c?', value: 'x' })).toMatchObject({ method: 'PUT', path: '/v1/kv/a%2Fb%20c%3F', body: 'x' });
    expect(wire({ node: 'n1', method: 'append', key: 'pets', value: 'cow' }).body).toBe('{"type":"APPEND","value":"cow"}');
  });

  test('an answer tells its way through the cluster', () => {
    const answer = { request: { node: 'n2', method: 'put' as const, key: 'colour', value: 'teal' }, status: 204, value: null, revision: 12, refusal: '', outcome: undefined, ms: 3, sent: 0 };
    expect(served(answer, five())).toEqual({
      fate: 'written', text: 'colour is now teal', how: 'n2 forwarded it to the leader, n1, which committed it once 3 nodes had it on disk, at revision 12.',
    });
    expect(served({ ...answer, status: 503, refusal: 'No leader is known.', outcome: 'not-proposed' }, five()).fate).toBe('refused');
    expect(served({ ...answer, request: { ...answer.request, method: 'get-local' }, status: 200, value: 'teal' }, five()).how).toContain('may be stale');
  });
});
