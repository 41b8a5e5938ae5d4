import { expect, test } from 'vitest';
import { quotaWords, addPage, fullness, percentEncoded, prefixOf, rowsMax, sumLoad, type UsagePage, type UserUse, type WirePrefix } from '../src/views/usage/sums';

const row = (prefix: string, bytes: number): WirePrefix => ({ kind: 'prefix', prefix, encoding: 'utf-8', bytes, keys: 1, limits: {} });
const page = (prefixes: WirePrefix[], next: string | null): UsagePage =>
  ({ ...row('', prefixes.reduce((sum, one) => sum + one.bytes, 0)), keys: prefixes.length, prefixes, next });
const user = (name: string, rate: number, leases: number): UserUse =>
  ({ user: name, requests_per_second: rate, leases, sessions: 0, refused: 1, connections: 1, streams: 0, watchers: 2, memory: 0, limits: {} });

test('a prefix that is small in one page and goes on in the next is counted whole', () => {
  const first = addPage(null, page([...Array.from({ length: rowsMax }, (_, index) => row(`a${index}/`, 10)), row('z/', 1)], 'more'));
  const both = addPage(first, page([row('z/', 10)], null));
  expect(both.largest[0]).toMatchObject({ name: 'z/', bytes: 11, keys: 2 });
  expect([both.total.bytes, both.largest.length, both.next]).toEqual([10 * rowsMax + 11, rowsMax, null]);
});

test('load adds up over nodes, but leases and a node with two URLs count once', () => {
  const n1 = { node: 'n1', id: '1', users: [user('alice', 1, 7), user('bob', 2, 0)] };
  const { nodes, users } = sumLoad([n1, { node: 'n2', id: '2', users: [user('alice', 5, 7)] }, n1]);
  expect(nodes).toEqual(['n1', 'n2']);
  expect(users.map((one) => [one.user, one.requests_per_second, one.leases, one.watchers])).toEqual([['alice', 6, 7, 4], ['bob', 2, 0, 2]]);
});

test('a prefix goes back to the node as the bytes that came from it', () => {
  expect(percentEncoded(prefixOf({ ...row('/wAm', 1), encoding: 'base64' }).name)).toBe('%ff%00%26');
  expect(percentEncoded(prefixOf(row('é +/', 1)).name)).toBe('%c3%a9%20%2b%2f');
});

test('a quota is as full as its fullest limit', () => {
  const use = prefixOf(row('a/', 50));
  expect([{}, { bytes: 100, keys: 10 }, { bytes: 100, keys: 1 }, { keys: 0 }].map((limits) => fullness({ ...use, limits }))).toEqual([0, 0.5, 1, 1]);
});

test('a quota is given with its own use', () => {
  const row = { name: 'a/', isKey: false, bytes: 1100, keys: 3 };
  expect(quotaWords({ ...row, limits: { bytes: 64 << 20, keys: 10 } })).toBe('64 MiB (0% used), 10 keys (30% used)');
  expect(quotaWords({ ...row, limits: {} })).toBe('');
});
