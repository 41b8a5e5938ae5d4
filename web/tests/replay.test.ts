import { afterEach, expect, test, vi } from 'vitest';
import { ClusterState, isRunning } from '../src/recording/cluster';
import type { RecordedEvent } from '../src/recording/format';
import { dayAndTime } from '../src/recording/words';

afterEach(() => { vi.useRealTimers(); });

const members = ['n1', 'n2', 'n3'].map((name) => ({ name, kind: 'voter', url: '' }));
const follows = (t: number) => ({ t, k: 'state', role: 'follower', term: 1, leader: 'n1', members });
const heartbeat = (t: number) => ({ t, k: 'message', m: 'Heartbeat', from: 'n1' });
const contact = (t: number, event: string) => ({ t, k: 'note', event: `contact-${event}`, peer: 'n1', text: '' });
const own = (t: number) => [{ ...follows(t), n: 'n1', role: 'leader' }, { t, k: 'metrics', n: 'n1' }];

test.each<[string, boolean, object[]]>([
  ['whose connection broke', false, [contact(1000, 'lost')]],
  ['that a follower still names, or whose last message comes late', false, [contact(1000, 'lost'), heartbeat(1002), follows(1100)]],
  ['that froze', false, [...own(1000), contact(4000, 'lost')]],
  ['that a page could not reach, whatever the members hear', false, [contact(1000, 'lost'), { t: 1100, k: 'reach', n: 'n1', up: false }, heartbeat(2000)]],
  ['that goes on recording', true, [...own(1000), contact(1500, 'lost')]],
  ['that another member hears', true, [contact(1000, 'lost'), { ...heartbeat(1600), n: 'n3' }]],
  ['that is in contact again', true, [contact(1000, 'lost'), contact(9000, 'regained')]],
  ['that has restarted', true, [contact(1000, 'lost'), ...own(9000)]],
])('in a replay, a leader %s is running: %s', (_, expected, events) => {
  const state = new ClusterState();
  [follows(0), heartbeat(900), ...events].forEach((event, i) => state.apply({ n: 'n2', i, ...event } as RecordedEvent));
  expect(state.present.filter((node) => isRunning(node, state.t)).some((node) => node.name === 'n1')).toBe(expected);
  expect(state.leader !== null).toBe(expected);
});

test('a time of another day has its date, and one of another year its year', () => {
  vi.setSystemTime(new Date(2027, 2, 5, 9));
  const times = [[2027, 5], [2027, 4], [2026, 5]] as const;
  expect(times.map(([year, day]) => dayAndTime(new Date(year, 2, day, 8, 5, 9).getTime()))).toEqual(['08:05:09', 'Mar 4 08:05:09', 'Mar 5, 2026 08:05:09']);
});
