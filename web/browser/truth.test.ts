import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { recordRequests } from './hands';
import { keep, openBrowser, openPage, post, putKey, startCluster, until, type Cluster } from './page';

// The verdict, the replay and the charts say what is so. The page's node is n3.

let cluster: Cluster;
let browser: Browser;

const url = (path: string) => `${cluster.urls[2]}${path}`;
const lead = (to: string) => until(`${to} as leader`, () => post(url('/v1/leader'), { to }));
const oldRecording = join(import.meta.dirname, '../tests/fixtures/8ebd899-live.jsonl.gz');

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(3), openBrowser()]);
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  await post(url('/lab/heal'));
  await until('three ready nodes', async () => (await Promise.all(cluster.urls.map((node) => fetch(`${node}/readyz`)))).every((one) => one.ok));
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

test('recent events are completed if other members were too slow for the first request', async () => {
  const { page } = await openPage(browser, 'about:blank');
  await page.route(url('/dashboard/history'), (route) => route.continue({ url: url('/dashboard/history?ownOnly=true') }), { times: 1 });
  const asked = recordRequests(page, 'GET', /dashboard\/history/);
  await page.goto(url('/'));
  await until('a second request', async () => asked.length > 1);
  const starts = page.getByRole('list', { name: 'Recent events' }).getByText('starts with an empty log');
  await until('the start of each node, once', async () => await starts.count() === 3);
});

test('a recent event opens at its own moment, also while a file of another day is open', async () => {
  for (const name of ['n1', 'n2', 'n3']) await lead(name);
  const { page } = await openPage(browser, url('/'));
  const events = page.getByRole('list', { name: 'Recent events' }).getByRole('button', { name: /leads term|asks for votes/ });
  const pick = async (fromEnd: number) => {
    await page.getByRole('link', { name: 'Cluster', exact: true }).click();
    await events.filter({ hasText: 'n3 leads term' }).first().waitFor();
    const event = events.nth(await events.count() - fromEnd);
    const text = await event.locator('> span').textContent() as string;
    await event.click();
    await page.locator('.time.past .events [aria-current]', { hasText: text }).waitFor();
  };
  for (const fromEnd of [1, 2, 3, 4, 5, 6]) await pick(fromEnd);

  await page.getByLabel('A recording').setInputFiles(oldRecording);
  await page.locator('.controls .day', { hasText: /^\w{3} \d+/ }).waitFor();
  await keep(page, 'time-another-day');
  await pick(1);
  expect(await page.locator('.controls .day').count()).toBe(0);
});

test('the verdict is amber while a follower\'s disk is full, because writes work', async () => {
  await lead('n3');
  const { page } = await openPage(browser, url('/#/health'));
  await post(url('/lab/faults'), { kind: 'full-disk', nodes: ['n2'] });
  await putKey(url(''), 'while-full', 'x');
  await page.locator('.findings:not(.stale) .finding.error', { hasText: 'The disk of n2 is full' }).waitFor();
  await page.locator('.verdict.warning', { hasText: 'Writes are available' }).waitFor();
});

test('a leader that died while no page was open is down in the replay from that moment', async () => {
  await lead('n1');
  await post(url('/lab/nodes/n1/kill'));
  const noticedAt = await until('the loss of n1', async () => (await (await fetch(url('/dashboard/history'))).text()).split('\n')
    .filter((line) => line.includes('lost contact with n1, the leader')).map((line) => (JSON.parse(line) as { t: number }).t).at(-1));
  const { page } = await openPage(browser, url(`/#/time/${noticedAt}`));
  await page.locator('.events [aria-current]', { hasText: 'lost contact with n1' }).waitFor();
  expect(await page.locator('.stage-title').textContent()).toBe('No leader · 2 of 3 nodes up');
  expect(await page.locator('[data-node="n1"]').textContent()).toContain('unreachable');
});

/** How many columns of the Writes chart have n2's area, and how many have n3's line above the base. */
const writesChart = (page: Page) => page.getByRole('region', { name: 'Writes', exact: true }).locator('canvas').evaluate((canvas: HTMLCanvasElement) => {
  const { width, height } = canvas;
  const pixels = (canvas.getContext('2d') as CanvasRenderingContext2D).getImageData(0, 0, width, Math.round(height * 0.7)).data;
  const columnsOf = (node: number, isLine: boolean) => {
    const color = getComputedStyle(document.querySelector(`.swatch.node-${node}`) as Element).backgroundColor.match(/\d+/g)?.map(Number) ?? [];
    const has = (at: number) => color.every((part, index) => Math.abs((pixels[at + index] ?? 0) - part) < 8) && ((pixels[at + 3] ?? 0) > 200) === isLine;
    return new Set(Array.from({ length: pixels.length / 4 }, (_, pixel) => pixel).filter((pixel) => has(4 * pixel)).map((pixel) => pixel % width)).size;
  };
  return { area: columnsOf(1, false), line: columnsOf(2, true) };
});

test('the Writes chart goes on in the colour of the node that is written to, while another is down', async () => {
  await lead('n3');
  const { page } = await openPage(browser, url('/#/health'), { width: 800 });
  await page.getByRole('list', { name: 'Nodes' }).getByRole('button', { name: 'n1', exact: true }).waitFor();
  await post(url('/lab/nodes/n1/kill'));
  const chart = await until('n2\'s area', async () => {
    await Promise.all([1, 2, 3, 4, 5].map((key) => putKey(cluster.urls[1] as string, `chart/${key}`, 'x')));
    const found = await writesChart(page);
    return found.area >= 4 && found;
  });
  await keep(page, 'writes-with-a-dead-node');
  expect(chart.line).toBe(0);
});
