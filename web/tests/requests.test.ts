import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { identity } from '../src/auth/session';
import { askable, send } from '../src/lab/requests';
import { info } from '../src/live';
import { ClusterState } from '../src/recording/cluster';
import { served } from '../src/views/lab/served';

const names = ['n1', 'n2', 'n3'];
const served1 = (lab: boolean) => ({ node: 'n1', version: '', lab, nodes: [] });

beforeEach(() => {
  vi.stubGlobal('location', { href: 'http://127.0.0.1:2379/' });
  vi.stubGlobal('fetch', async () => new Response('Not found', { status: 404 }));
});

afterEach(() => {
  vi.unstubAllGlobals();
  info.value = null;
});

test('without a lab only the node that served the page can be asked', () => {
  info.value = served1(false);
  expect(askable(names)).toEqual(['n1']);
  info.value = served1(true);
  identity.value = { enabled: true, user: 'ann', root: false };
  expect(askable(names)).toEqual(['n1']);
  identity.value = { enabled: false, user: null, root: false };
  expect(askable(names)).toEqual(names);
});

test('that nobody hands a request on says nothing about the key', async () => {
  info.value = served1(true);
  const words = async (node: string, method: 'get' | 'put') => served(await send({ node, method, key: 'colour' }), new ClusterState());
  expect(await words('n2', 'get')).toMatchObject({ fate: 'refused', text: 'n1 cannot relay requests: it runs without --lab.' });
  expect(await words('n2', 'put')).toMatchObject({ fate: 'refused', how: 'The write had no effect and is safe to retry.' });
  expect(await words('n1', 'get')).toMatchObject({ fate: 'missing' });
});
