import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { failRequests, typeSlowly } from './hands';
import { accessibilityViolations, keep, openBrowser, openPage, startCluster, until, type Cluster } from './page';
import { phone } from './phone';

let cluster: Cluster;
let browser: Browser;

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(1, false), openBrowser()]);
});

afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

const url = (route = '') => `${cluster.urls[0]}/#/manual/${route}`;
const link = (page: Page, name: string) => page.getByRole('article').getByRole('link', { name, exact: true }).first();
const title = (page: Page) => page.getByRole('article').getByRole('heading', { level: 2 });
const isInSight = (page: Page, id: string) => until(`${id} on the screen`, async () => {
  const top = (await page.locator(id).first().boundingBox())?.y ?? -1;
  return top >= 0 && top < phone.height;
});

test('the manual has the chart, the changelog and the samples, and no trace of screenshots', async () => {
  const { page, errors } = await openPage(browser, url('docs/benchmarks.md/'));
  await until('the chart', () => page.getByRole('img', { name: /^Put latency/ }).evaluate((image: HTMLImageElement) => image.naturalWidth > 0));
  await page.goto(url());
  await link(page, 'changelog').click();
  await title(page).getByText('Changelog').waitFor();
  await page.goBack();
  await link(page, 'ShopLedger').click();
  await link(page, 'Ledger.cs').click();
  await page.locator('article pre', { hasText: 'record Ledger' }).waitFor();
  await page.goto(url('docs/guide/dashboard.md/'));
  await title(page).getByText('The dashboard').waitFor();
  expect(await page.getByRole('article').textContent()).not.toContain('docs/images');
  expect(errors).toEqual([]);
});

test('on a phone, a search lists every hit, and hits and links lead to their pages', async () => {
  const { page } = await openPage(browser, url(), { ...phone, isPhone: true, colorScheme: 'dark' });
  const side = page.getByRole('navigation', { name: 'Manual' });
  await title(page).waitFor();
  const restore = await failRequests(page, /cli\.md/);
  await side.getByRole('searchbox').tap();
  await typeSlowly(page, 'leader');
  await side.getByText('The node is not responding.').waitFor();
  await restore();
  await side.getByRole('button', { name: 'Try again' }).tap();
  const found = Number((await side.getByText(/^Sections found/).textContent())?.split(': ')[1]);
  expect(found).toBeGreaterThan(30);
  expect(await side.getByRole('link').count()).toBe(found);
  expect(await accessibilityViolations(page)).toEqual([]);
  await keep(page, 'manual-search');

  const hit = side.getByRole('link', { name: 'Leader placement' }).first();
  for (const isAgain of [false, true]) {
    if (isAgain) await side.getByRole('button', { name: 'Show them' }).tap();
    await hit.tap();
    await isInSight(page, '#manual-leader-placement');
  }
  await page.getByRole('link', { name: 'Contents' }).tap();
  await link(page, 'installation').tap();
  await title(page).getByText(/^Install/).waitFor();
  await isInSight(page, 'article h2');
});

test('Back returns to the reading position', async () => {
  const { page } = await openPage(browser, url('docs/guide/dashboard.md/'), { ...phone, isPhone: true });
  const far = page.getByRole('article').locator('a[href$="lab.md/in-the-dashboard"]').last();
  await far.scrollIntoViewIfNeeded();
  await far.hover();
  const top = async () => (await far.boundingBox())?.y ?? NaN;
  const before = await top();
  await far.tap();
  await isInSight(page, '#manual-in-the-dashboard');
  await page.goBack();
  await until('the link at its place', async () => Math.abs(await top() - before) < 2);
});
