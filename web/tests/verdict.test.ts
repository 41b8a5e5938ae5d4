import { expect, test } from 'vitest';
import { ClusterState } from '../src/recording/cluster';
import type { Finding, RecordedEvent } from '../src/recording/format';
import { outagesOf } from '../src/recording/outage';
import { verdictOf } from '../src/recording/verdict';
import { groupPreVotes } from '../src/recording/words';

const members = ['n1', 'n2', 'n3'].map((name) => ({ name, kind: 'voter', url: '' }));
const down = (n: string) => ({ k: 'reach', n, up: false });
const leaderless = (n: string) => ({ k: 'state', n, role: 'pre-candidate', leader: null });
const found = (level: Finding['level'], text = '') => ({ k: 'findings', findings: [{ level, text }] });
const broken = (text: string, nodes: string[], code = 'disk-full') => ({ k: 'findings', findings: nodes.map((node) => ({ level: 'error', code, text, nodes: [node] })) });
const advice = { level: 'warning', advisory: true, text: 'No TLS' };
const reply = (t: number) => ({ k: 'message', m: 'HeartbeatReply', from: 'n3', t });

function after(events: object[]): ClusterState {
  const state = new ClusterState();
  const healthy = members.map(({ name }) => ({ k: 'state', n: name, role: name === 'n1' ? 'leader' : 'follower', leader: 'n1', members }));
  [...healthy, found('ok'), ...events].forEach((event, t) => state.apply({ t, i: t, n: 'n1', ...event } as RecordedEvent));
  return state;
}

test.each<[string, string, object[]]>([
  ['ok', 'all 3 nodes are healthy', []],
  ['ok', 'all 3 nodes are healthy', [{ k: 'findings', findings: [advice] }]],
  ['warning', 'Slow disk', [{ k: 'findings', findings: [advice, { level: 'warning', text: 'Slow disk' }] }]],
  ['warning', 'n3 is in contact with only some', [down('n3'), reply(5000)]],
  ['warning', 'n3 is down', [down('n3'), reply(100)]],
  ['warning', 'n3 is down', [down('n3'), reply(5000), { k: 'metrics', t: 9000 }]],
  ['warning', 'available, but n3 is down', [down('n3')]],
  ['warning', 'n2 is out of contact with the leader', [leaderless('n2')]],
  ['warning', 'Slow disk', [found('warning', 'Slow disk')]],
  ['error', 'unavailable: 2 of 3 nodes are down', [down('n2'), down('n3'), leaderless('n1')]],
  ['error', 'no leader is elected', members.map(({ name }) => leaderless(name))],
  ['warning', 'Writes are available. A follower’s disk', [broken('A follower’s disk', ['n3'])]],
  ['warning', 'n3 is out of contact', [leaderless('n3'), broken('n3 has no leader', ['n3'], 'no-leader')]],
  ['error', 'The leader’s disk', [broken('The leader’s disk', ['n1'])]],
  ['error', 'Two disks', [broken('Two disks', ['n2', 'n3'])]],
  ['error', 'The last follower’s disk', [down('n2'), broken('The last follower’s disk', ['n3'])]],
  ['error', 'Other data', [broken('Other data', ['n3'], 'state-differs')]],
  ['error', 'NOSPACE', [found('error', 'NOSPACE')]],
  ['unknown', 'no majority confirms', [down('n2'), down('n3')]],
  ['unknown', 'no majority confirms', [down('n1')]],
  ['unknown', 'checking', [found('warning', '3 voters'), { k: 'state', n: 'n1', members: members.slice(0, 2) }]],
  ['unknown', 'checking', [down('n3'), found('error', 'outdated'), { ...down('n3'), up: true }]],
])('the verdict is %s: %s', (level, text, events) => {
  expect(verdictOf(after(events))).toEqual({ level, text: expect.stringContaining(text) });
});

test('a majority that is unreachable may be serving, unless the lab killed it', () => {
  const events = [down('n2'), down('n3'), leaderless('n1')];
  expect(verdictOf(after(events)).text).toContain('down or cut off from this node');
  const kill = { k: 'fault', id: '1', kind: 'kill', text: '', nodes: ['n2'] };
  expect(verdictOf(after([kill, ...events])).text).toBe('Writes are unavailable: 2 of 3 nodes are down');
});

test('a removed node leaves the picture and the verdict', () => {
  const state = after([{ k: 'metrics', n: 'n3' }, { k: 'state', commit: 5, members: members.slice(0, 2) }, found('ok', 'checked')]);
  expect(state.presentNames).toEqual(['n1', 'n2']);
  expect(verdictOf(state).text).toContain('all 2 nodes');
});

test('consecutive pre-votes share a line', () => {
  const texts = ['starts a pre-vote: a', 'starts an election: b', 'asks for votes', 'starts a pre-vote: c'];
  const groups = groupPreVotes(texts.map((text, t) => ({ k: 'note', event: 'campaign', n: 'n1', t, i: t, text })));
  expect(groups.map((group) => group.length)).toEqual([2, 1, 1]);
});

test('an outage names the election that replaced its leader, and no earlier or later one', () => {
  const state = after([{ ...down('n1'), t: 900_000, seen: 50_000 }]);
  const note = (t: number, text: string, more = {}): RecordedEvent => ({ k: 'note', n: 'n2', i: t, t, text, ...more });
  const notes = [
    note(49_000, 'follows n1, which leads term 4'), note(50_400, 'follows n3, which leads term 6'),
    note(52_000, '', { event: 'contact-lost', peer: 'n1', led: 4 }), note(53_000, 'leads term 7'),
  ];
  expect(outagesOf(state, notes)).toEqual([{ node: 'n1', seen: 50_000, led: 4, election: { node: 'n3', term: 6, t: 50_400 } }]);
  expect(outagesOf(state, [...notes, note(54_000, '', { event: 'contact-regained', peer: 'n1' })])).toEqual([{ node: 'n1', seen: 50_000 }]);
});
