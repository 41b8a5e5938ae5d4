import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { openBrowser, openPage, startCluster, until } from './page';

// The pictures in docs/images, made of a real cluster: `npm run pictures`.

const images = join(import.meta.dirname, '../../docs/images');
/** So long the cluster works before the first picture: the charts show five minutes. */
const workMs = 100_000;
/** What the test writer tells before the network breaks, and after it. */
const [wholeMs, brokenMs] = [20_000, 14_000];

const keys: [string, string][] = [
  ['cart/17', '{"tea":2}'], ['colour', 'teal'], ['features/checkout', '{"enabled":true,"share":0.25}'],
  ['features/checkout', '{"enabled":true,"share":0.5,"regions":["eu"]}'], ['features/checkout', '{"enabled":true,"share":0.5,"regions":["eu","us"]}'],
  ['features/search', '{"enabled":true,"engine":"trigram"}'], ['features/dark-mode', '{"enabled":true}'], ['features/gift-cards', '{"enabled":false}'],
  ['features/one-click', '{"enabled":false,"since":"2026-05"}'], ['shop/tea/green', '4.20'],
];

test('the views of a cluster that is broken in two', async () => {
  mkdirSync(images, { recursive: true });
  const [cluster, browser] = await Promise.all([startCluster(5), openBrowser()]);
  const first = cluster.urls[0] as string;

  const send = (method: string, path: string, body: string, node = 0) => until(path, async () => (await fetch(`${cluster.urls[node]}${path}`, {
    method, ...(method !== 'GET' && { body }), headers: method === 'POST' ? { 'Content-Type': 'application/json' } : {},
  })).ok);
  const leader = async (node: number) => (await (await fetch(`${cluster.urls[node]}/`, { headers: { Accept: 'application/json' } })).json() as
    { status: { leader: string | null } }).status.leader;

  const leadsN1 = () => until('n1 as leader', async () => {
    if (await leader(2) === 'n1') return true;
    await fetch(`${first}/v1/leader`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: '{"to":"n1"}' });
    return false;
  });
  const split = () => send('POST', '/lab/partition', '{"groups":[["n1","n2"],["n3","n4","n5"]],"owner":"page"}');
  const newLeader = () => until('a leader of the three', async () => ['n3', 'n4', 'n5'].includes(await leader(3) ?? ''));

  /** Customers come and go. */
  async function work(): Promise<void> {
    const start = performance.now();
    for (let i = 0; performance.now() < start + workMs; i++) {
      const rush = 1 + Math.sin((performance.now() - start) / 9000);
      await Promise.all([0, 1, 2].map((node) => send('PUT', `/v1/kv/cart%2F${(7 * i + node) % 100}`, `{"tea":${i % 5}}`, node)));
      await Promise.all([1, 3, 4].map((node) => send('GET', '/v1/kv/features%2Fcheckout', '', node)));
      await new Promise((resolve) => setTimeout(resolve, 60 - 25 * rush));
    }
  }

  try {
    for (const [key, value] of keys) await send('PUT', `/v1/kv/${encodeURIComponent(key)}`, value);
    await work();
    for (const colorScheme of ['light', 'dark'] as const) {
      const { page } = await openPage(browser, `${first}/#/cluster`, { colorScheme });
      await page.getByRole('button', { name: 'Dismiss the introduction' }).click();
      const take = async (name: string) => {
        await until('a picture that is not slow', async () => await page.locator('.stage-slow').count() === 0);
        await page.screenshot({ path: join(images, `${name}-${colorScheme}.png`) });
      };
      const settle = () => page.waitForTimeout(4_000); // Pictures are of moving things.

      // The old leader has an entry that nobody will ever be told of; the others go on.
      await leadsN1();
      await split();
      void fetch(`${first}/v1/kv/colour`, { method: 'PUT', body: 'plum' }).catch(() => {});
      await newLeader();
      for (const [key, value] of [['colour', 'amber'], ['cart/17', '{"tea":3}'], ['shop/coffee', '5.10']] as const) await send('PUT', `/v1/kv/${encodeURIComponent(key)}`, value, 3);
      await settle();
      await send('PUT', '/v1/kv/cart%2F18', '{"tea":1}', 3);
      await page.waitForTimeout(350); // Now it is on its way in the picture, which is a little behind.
      await take('cluster');
      await send('POST', '/lab/heal', '{}');

      await leadsN1();
      await page.goto(`${first}/#/lab`);
      const writer = page.locator('.writer');
      await writer.getByRole('button', { name: 'n3', exact: true }).click();
      await writer.getByRole('button', { name: 'Write' }).click();
      await page.waitForTimeout(wholeMs);
      await split();
      await newLeader();
      await page.waitForTimeout(brokenMs);
      await take('lab');
      await page.goto(`${first}/#/time`);
      await settle();
      await take('time');
      await send('POST', '/lab/heal', '{}');
      await page.goto(`${first}/#/data/features%2F/features%2Fcheckout`);
      await page.getByRole('tab', { name: 'History' }).click();
      await settle();
      await take('data');
      await page.goto(`${first}/#/health`);
      await page.getByText('Writes are available').filter({ hasNotText: /down|out of contact/ }).waitFor();
      await settle();
      await take('health');
      await page.close();
    }
  } finally {
    await browser.close();
    await cluster.stop();
  }
}, 900_000);
