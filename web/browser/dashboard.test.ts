import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { accessibilityViolations, keep, loaded, openBrowser, openPage, post, putKey, startCluster, until, withTourText, type Cluster } from './page';

interface Status { id: string; leader: string | null; state: string; term: number; state_hash: string; state_hash_index: number; keys: number }

let cluster: Cluster;
let browser: Browser;

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(5), openBrowser()]);
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  await lab('heal');
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

const url = (node = 0, path = '') => `${cluster.urls[node]}${path}`;

const lab = (path: string, body?: object, node = 0) => post(url(node, `/lab/${path}`), body);

async function status(node: number): Promise<Status> {
  const answer = await fetch(url(node, '/'), { headers: { Accept: 'application/json' } });
  return ((await answer.json()) as { status: Status }).status;
}

/** What stands in and beside a node of the picture. */
const nodeText = (page: Page, name: string) => page.locator(`[data-node="${name}"]`).first().textContent();

test('the cluster view shows each node as the node itself tells', async () => {
  const { page, errors } = await openPage(browser, url());
  await until('role and term of every node in the picture', async () => {
    for (let node = 0; node < 5; node++) {
      const told = await status(node);
      const text = await nodeText(page, told.id);
      if (!text?.includes(told.state.toLowerCase()) || !text.includes(`term ${told.term}`)) return false;
    }
    return true;
  });
  await keep(page, 'cluster');
  expect(errors).toEqual([]);
});

test('keys and values that look like a page stay text', async () => {
  const nasty = '<img src=x onerror=alert(1)>';
  await putKey(url(), `xss/${nasty}`, `<script>alert(2)</script>${nasty}`);
  const { page, errors } = await openPage(browser, url(1, '/#/data/xss%2F'));
  const name = page.getByText(nasty, { exact: false }).first();
  await name.click();
  await page.getByText('<script>alert(2)</script>', { exact: false }).first().waitFor();
  expect(await page.locator('main img, main script').count()).toBe(0);
  await keep(page, 'data');
  expect(errors).toEqual([]);
});

test('a node that is killed shows as unreachable within 2 s', async () => {
  const { page, errors } = await openPage(browser, url());
  await until('n5 in the picture', async () => (await nodeText(page, 'n5'))?.includes('term'));
  // Watched in the page itself: what is measured is what a person sees.
  const seen = page.evaluate(() => new Promise<number>((resolve) => {
    const look = () => (document.querySelector('[data-node="n5"]')?.textContent?.includes('unreachable')
      ? resolve(Date.now()) : setTimeout(look, 20));
    look();
  }));
  await lab('nodes/n5/kill');
  const killed = Date.now();
  expect(await seen - killed).toBeLessThan(2_000);
  await keep(page, 'unreachable');
  await lab('nodes/n5/restart');
  await until('n5 to be back', async () => (await nodeText(page, 'n5'))?.includes('follower'));
  expect(errors).toEqual([]);
});

test('the node that serves the page shows as unreachable when it dies, and as it is when it is back', async () => {
  const { page, errors } = await openPage(browser, url(4));
  await until('n5 in the picture', async () => (await nodeText(page, 'n5'))?.includes('term'));
  await lab('nodes/n5/kill');
  await until('n5 as unreachable, for a while already', async () => /unreachable.*seen [1-9].* s ago/.test(await nodeText(page, 'n5') ?? ''));
  await page.getByText('Connected through').waitFor();
  await keep(page, 'own-node-killed');
  await lab('nodes/n5/restart');
  await until('n5 to be back', async () => (await nodeText(page, 'n5'))?.includes('follower'));
  // The browser itself tells of the broken connection.
  expect(errors.filter((error) => !error.includes('net::ERR_'))).toEqual([]);
});

test('a fault, what it did and what follows are shown as the cluster tells them', async () => {
  await lab('partition', { groups: [['n1', 'n2'], ['n3', 'n4', 'n5']] });
  const { faults } = (await (await fetch(url(0, '/lab/status'))).json()) as { faults: { text: string }[] };
  const text = faults[0]?.text as string;
  const leader = await until('a leader on the larger side', async () => {
    const name = (await status(2)).leader;
    return name !== 'n1' && name !== 'n2' && name;
  });
  const { page, errors } = await openPage(browser, url(2, '/#/lab'));
  await page.getByRole('region', { name: 'Faults' }).getByText(text).waitFor();
  await page.goto(url(2, '/#/time'));
  await page.getByRole('region', { name: 'Events and details' }).getByText(text).first().waitFor();
  await page.goto(url(2, '/#/health'));
  await page.getByText('n1, n2: no contact with the leader').waitFor();
  await page.getByRole('list', { name: 'Nodes' }).getByRole('button', { name: `${leader} leader` }).waitFor();
  expect(errors).toEqual([]);
});

test('a page that slept says what it has missed, and catches up', async () => {
  const { page, errors } = await openPage(browser, url());
  await until('n1 in the picture', async () => (await nodeText(page, 'n1'))?.includes('term'));
  const session = await browser.newBrowserCDPSession();
  const { processInfo } = await session.send('SystemInfo.getProcessInfo');
  const renderers = processInfo.filter((one) => one.type === 'renderer').map((one) => one.id);
  // As when a lid is closed: the page gets no time, and its connection ends. Longer than what a new connection begins with.
  for (const id of renderers) process.kill(id, 'SIGSTOP');
  try {
    await lab('nodes/n1/restart', {}, 1);
    await new Promise((resolve) => setTimeout(resolve, 45_000));
  } finally {
    for (const id of renderers) process.kill(id, 'SIGCONT');
  }
  const notice = page.getByRole('status').filter({ hasText: 'This page received no events for' });
  await notice.getByRole('link', { name: 'in Time' }).waitFor();
  expect(await notice.locator('strong').textContent()).toMatch(/for (4[4-9] s|5\d s|\d min)/);
  await keep(page, 'slept');
  await notice.getByRole('button', { name: 'Close this message' }).click();
  const told = await status(0);
  await until('n1 as it is now', async () => (await nodeText(page, 'n1'))?.includes(`term ${told.term}`));
  // The browser itself tells of the broken connection.
  expect(errors.filter((error) => !error.includes('net::ERR_'))).toEqual([]);
});

test('a step of a tour that is over can be played again', async () => {
  const { page, errors } = await openPage(browser, url(0, '/#/lab/tour/replication/2'));
  const tour = page.getByRole('article', { name: /^Tour/ });
  for (const again of [true, false]) {
    await tour.getByRole('button', { name: /and write three times$/ }).click().catch(withTourText(page));
    await tour.locator('.result').waitFor().catch(withTourText(page));
    if (again) await tour.getByRole('button', { name: 'Play this step again' }).click();
  }
  expect(errors).toEqual([]);
});

test('every view is usable with a screen reader and a keyboard, light and dark', async () => {
  await putKey(url(), 'shop/tea', 'green');
  for (const colorScheme of ['light', 'dark'] as const) {
    const { page, errors } = await openPage(browser, url(), { colorScheme });
    for (const [view, shown] of Object.entries(loaded)) {
      await page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: view }).press('Enter');
      await until(`the view ${view}`, async () => (await page.title()).startsWith(view));
      await page.locator(shown).first().waitFor();
      const found = await accessibilityViolations(page);
      await keep(page, `${view.toLowerCase()}-${colorScheme}`);
      expect(found, `${view}, ${colorScheme}`).toEqual([]);
    }
    expect(errors).toEqual([]);
  }
});
