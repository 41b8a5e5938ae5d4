import { afterEach, expect, test, vi } from 'vitest';
import { failOver, info } from '../src/failover';
import { homeUrl, rootUrl } from '../src/node';

const member = 'http://127.0.0.1:2381/';

afterEach(() => {
  vi.unstubAllGlobals();
  info.value = null;
  rootUrl.value = homeUrl;
});

test.each([
  { known: 'a1', found: 'a1', switches: true },
  { known: 'a1', found: 'b2', switches: false },
  { known: 'a1', found: undefined, switches: false },
  { known: undefined, found: undefined, switches: false },
])('a page of cluster $known continues through a node of cluster $found: $switches', async ({ known, found, switches }) => {
  vi.stubGlobal('fetch', async (url: string) => {
    if (!url.startsWith(member)) throw new TypeError('Failed to fetch');
    return Response.json({ node: 'n2', cluster: found });
  });
  info.value = { node: 'n1', cluster: known, version: '', lab: false, nodes: [], failover: [member] };
  expect(await failOver()).toBe(switches);
  expect(rootUrl.value).toBe(switches ? member : homeUrl);
});
