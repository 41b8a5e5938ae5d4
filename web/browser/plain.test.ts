import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { accessibilityViolations, keep, openBrowser, openPage, putKey, startCluster, until, type Cluster } from './page';

// A cluster as people have it: without a lab.

let cluster: Cluster;
let browser: Browser;

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(3, false), openBrowser()]);
});

afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

test('without a lab the page asks its own node, and offers no other', async () => {
  await putKey(cluster.urls[1] as string, 'colour', 'teal');
  const { page, errors } = await openPage(browser, `${cluster.urls[1]}/#/lab`);
  const nodes = page.getByRole('group', { name: 'On node' }).getByRole('button');
  await nodes.first().waitFor();
  expect(await nodes.allTextContents()).toEqual(['n2']);
  await page.getByRole('button', { name: 'Get', exact: true }).click();
  await page.getByRole('button', { name: 'Get on n2' }).click();
  await page.getByRole('list', { name: 'Responses' }).getByText('colour is teal').waitFor();
  await page.getByRole('button', { name: 'Write', exact: true }).click();
  await page.getByRole('region', { name: 'Test writer' }).getByText(/[1-9]\d* written/).waitFor();
  expect(errors).toEqual([]);
});

test('the list of clusters goes along to another address, and leads back', async () => {
  const [one, other] = [cluster.urls[0] as string, cluster.urls[1] as string];
  const { page, errors } = await openPage(browser, one);
  await page.getByRole('button', { name: /list of clusters/ }).click();
  await page.getByLabel('Name').fill('<b>Other</b>');
  await page.getByLabel('Address of a node').fill(other);
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  await page.getByRole('dialog').getByRole('link', { name: '<b>Other</b>' }).click();

  await page.getByRole('button', { name: '<b>Other</b>: list of clusters (c)' }).click();
  expect(page.url()).toBe(`${other}/#/cluster`);
  await page.getByRole('dialog').getByRole('link', { name: new URL(one).host }).first().click();
  await page.waitForURL(`${one}/#/cluster`);
  expect(errors).toEqual([]);
});

test('leadership is handed over on the leader\'s card, and what happened is chosen with the keyboard', async () => {
  const { page, errors } = await openPage(browser, cluster.urls[0] as string);
  const leader = page.locator('[data-node].leader');
  await leader.first().waitFor();
  const before = await leader.first().getAttribute('data-node');
  await leader.first().press('Enter');
  await page.getByRole('button', { name: 'Transfer leadership' }).click();
  await until('another leader', async () => await leader.count() === 1 && await leader.getAttribute('data-node') !== before);
  await page.getByRole('button', { name: 'Close (Esc)' }).click();
  await page.getByRole('list', { name: 'Recent events' }).getByRole('button', { name: /leads term/ }).last().press('Enter');
  await page.waitForURL(/#\/time\/[\d.]+$/);
  expect(errors).toEqual([]);
});

test('a write through a follower is followed to each disk and back', async () => {
  const { page, errors } = await openPage(browser, cluster.urls[0] as string);
  const follower = await page.locator('[data-node].follower', { hasText: 'term' }).first().getAttribute('data-node');
  await page.getByText('Writes are available').waitFor();
  await putKey(cluster.urls[Number(follower?.slice(1)) - 1] as string, '<b>followed', 'x');
  await page.locator('.entry.committed', { hasText: '<b>followed' }).first().click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText(new RegExp(`took [\\d.]+ ms on ${follower}, from arrival to response.* waited for`)).waitFor();
  await dialog.getByText('put <b>followed').waitFor();
  await until('three disks', async () => await dialog.locator('.track .disk').count() === 3);
  await keep(page, 'follow-write');
  expect(errors).toEqual([]);
});

test('the first visit leads to an election and to a first key, and moments in Time have links', async () => {
  const { page, errors } = await openPage(browser, cluster.urls[0] as string);
  await page.getByRole('button', { name: 'Watch an election' }).click();
  await page.getByRole('heading', { name: 'One node is the leader' }).waitFor();
  await page.getByRole('link', { name: 'Time', exact: true }).click();
  await page.locator('.timeline').click();
  await page.waitForURL(/#\/time\/[\d.]+$/);
  const moment = await page.locator('.controls .clock').textContent() as string;
  await page.reload();
  await page.locator('.controls .clock', { hasText: moment }).waitFor();

  await page.getByRole('link', { name: 'Cluster', exact: true }).click();
  await page.getByRole('button', { name: 'Write your first key' }).click();
  await page.getByRole('dialog', { name: 'New key' }).waitFor();
  expect(errors).toEqual([]);
});

test.each([['desktop', 1280], ['phone', 390]])('the first visit leads to the manual, on a %s', async (device, width) => {
  const { page, errors } = await openPage(browser, cluster.urls[0] as string, { width });
  await page.getByRole('link', { name: 'Read the manual' }).click();
  const manual = page.getByRole('article');
  await manual.getByRole('link', { name: 'Dashboard', exact: true }).click();
  await manual.getByRole('link', { name: 'allow its origin' }).click();
  await page.reload();
  const heading = manual.getByRole('heading', { name: 'Browsers' });
  await until('the linked section below the header', async () => Math.abs(((await heading.boundingBox())?.y ?? Infinity) - 64) < 8);
  await keep(page, `manual-${device}`);
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(width);
  expect(await accessibilityViolations(page)).toEqual([]);
  await page.getByRole('link', { name: 'Contents' }).click();
  await manual.getByRole('heading', { name: 'Documentation' }).waitFor();
  await page.getByRole('searchbox', { name: 'Search the manual' }).fill('leader placement');
  await page.getByRole('navigation', { name: 'Manual' }).getByRole('link', { name: 'Leader placement' }).first().click();
  await manual.getByRole('heading', { name: 'Leader placement' }).waitFor();
  expect(errors).toEqual([]);
});
