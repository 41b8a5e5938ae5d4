import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { keep, loaded, openBrowser, openPage, putKey, startCluster, type Cluster } from './page';
import { outOfReach, phone } from './phone';

let cluster: Cluster;
let browser: Browser;
let page: Page;
let errors: string[];

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(5), openBrowser()]);
  for (const key of ['shop/tea/green', 'shop/a-key-with-a-long-name-that-nobody-would-type-on-a-phone/and-more-of-it', 'colour']) {
    await putKey(cluster.urls[0] as string, key, '{"price":4.2}');
  }
  ({ page, errors } = await openPage(browser, 'about:blank', { ...phone, isPhone: true }));
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

const press = (name: string | RegExp) => (page: Page) => page.getByRole('button', { name }).first().click();
const node = (page: Page) => page.locator('[data-node="n2"]').first().click();

// The third column selects what the row is about: without waiting for it, a view that is still loading would pass.
test.each<[string, string, string, ((page: Page) => Promise<void>)?]>([
  ['cluster', 'cluster', loaded.Cluster],
  ['cluster-node', 'cluster', '.inspector', node],
  ['clusters', 'cluster', 'dialog input', press(/list of clusters/)],
  ['keys', 'cluster', 'dialog kbd', (page) => page.locator('[data-node="n2"]').first().press('?')],
  ['lab', 'lab', '.writer .lane', press('Write')],
  ['lab-node', 'lab', '.inspector .group-choice', node],
  ['lab-ask', 'lab/ask', '.lab form'],
  ['lab-tours', 'lab/tours', '.tours'],
  ['lab-tour', 'lab/tour/election/1', '.tour .page h2'],
  ['lab-tour-paused', 'lab/tour/replication/1', '.stage-held', press(/= teal/)],
  ['time', 'time', loaded.Time],
  ['time-past', 'time', '.notice-past', press('To the beginning (Home)')],
  ['time-node', 'time', '.inspector', node],
  ['data', 'data/shop%2F', loaded.Data],
  ['data-key', 'data/shop%2F/shop%2Ftea%2Fgreen', '.value-view'],
  ['data-history', 'data/shop%2F/shop%2Ftea%2Fgreen', '.versions li', (page) => page.getByRole('tab', { name: 'History' }).click()],
  ['health', 'health', loaded.Health],
  ['on-call', 'on-call', loaded['On call']],
  ['users', 'users', loaded.Users],
  ['usage', 'usage', loaded.Usage],
  ['learn', 'learn', loaded.Learn],
  ['learn-tour', 'learn/figure-8/3', '.predict [aria-pressed="true"]', press('Yes')],
  ['learn-write', 'learn/replication/2', 'dialog .track', press(/^Follow a write/)],
])('on a phone all of %s can be seen and pressed', async (name, route, shown, first) => {
  await page.goto('about:blank');
  errors.length = 0;
  await page.goto(`${cluster.urls[0]}/#/${route}`);
  await first?.(page);
  await page.locator(shown).first().waitFor();
  await keep(page, `phone-${name}`);
  expect(await outOfReach(page)).toEqual([]);
  expect(errors).toEqual([]);
});
