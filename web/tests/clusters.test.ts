import { describe, expect, test } from 'vitest';
import { addressOf, clustersMax, isList, merged, withCluster, withList } from '../src/clusters/list';

const list = [{ name: 'Staging', url: 'http://10.0.0.1:2379/' }];

describe('the list of clusters', () => {
  test('refuses the same name twice, and the same address, in words', () => {
    expect(withCluster(list, ' staging ', 'http://10.0.0.2:2379')).toEqual({ name: 'A cluster named “staging” already exists. Choose another name.' });
    expect(withCluster(list, 'Other', '10.0.0.1:2379')).toEqual({ url: 'This address is in the list as “Staging”.' });
    expect(withCluster(list, '', 'javascript:alert(1)')).toMatchObject({ name: 'Enter a name.', url: expect.stringContaining('Expected') as string });
  });

  test('takes addresses as people write them', () => {
    expect(withCluster(list, 'Local', ' localhost:2379 ')).toEqual([...list, { name: 'Local', url: 'http://localhost:2379/' }]);
    expect(addressOf('https://kv.example/store/')).toBe('https://kv.example/store/');
  });

  test.each(['javascript://x/%0aalert(1)', 'data:text/html,x', 'file:///etc/passwd', 'http://a@b/', '', 'http://', 'foo bar'])('opens no such address: %s', (text) => {
    expect(addressOf(text)).toBeNull();
  });

  test('is forgotten when the browser remembers something else', () => {
    expect(isList(list)).toBe(true);
    for (const value of [{}, [null], [{ name: 'x', url: 'javascript:alert(1)' }], [{ name: 1, url: list[0]?.url }]]) expect(isList(value)).toBe(false);
  });

  test('goes along with a link, and takes the place of nothing', () => {
    const there = [{ name: 'Staging', url: 'http://10.0.0.9:2379/' }, { name: 'a&b=<i>', url: 'https://kv.example/store/' }, list[0] as typeof list[0]];
    const link = new URL(withList('http://10.0.0.2:2379/', there));
    expect(`${link.origin}${link.pathname}${link.search}`).toBe('http://10.0.0.2:2379/');
    expect(merged(list, link.hash)).toEqual([...list, { name: 'Staging at 10.0.0.9:2379', url: 'http://10.0.0.9:2379/' }, there[1]]);
    expect(withList('http://10.0.0.2:2379/', [])).toBe('http://10.0.0.2:2379/');
    expect(merged(list, '#/data/clusters')).toBeNull();
  });

  test('takes nothing from a link that a person could not type', () => {
    const link = (pairs: string[][]) => `#/clusters?${new URLSearchParams(pairs)}`;
    expect(merged(list, link([['x', 'javascript:alert(1)'], ['y', 'data:text/html,x'], ['', '://'], ['z'.repeat(100), 'http://z/']]))).toEqual(list);
    expect(merged(list, '#/clusters?%zz&=&&x')).toEqual(list);
    expect(merged([], link(Array.from({ length: 1000 }, (_, index) => [`c${index}`, `http://c${index}/`])))).toHaveLength(clustersMax);
    expect(merged([], link([['long', `http://long/${'x'.repeat(1000)}`]]))).toEqual([]);
  });
});
