import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { largeValues, useLargeValue } from './large';
import { accessibilityViolations, holdResponse, keep, layoutSize, openBrowser, openPage, post, putKey, startCluster, until, type Cluster } from './page';

// The data view by hand, while another client writes the same keys at another node.

let cluster: Cluster;
let browser: Browser;

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(3), openBrowser()]);
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

const urlOf = (key: string) => `${cluster.urls[1]}/v1/kv/${encodeURIComponent(key)}`;

const put = (key: string, value: string | Buffer<ArrayBuffer>) => putKey(cluster.urls[1] as string, key, value);

async function get(key: string): Promise<string> {
  const answer = await fetch(urlOf(key));
  return answer.ok ? answer.text() : `status ${answer.status}`;
}

/** The page of a key, with the list of its folder beside it. */
async function open(key: string) {
  const folder = key.slice(0, key.lastIndexOf('/') + 1);
  const { page, errors } = await openPage(browser, `${cluster.urls[0]}/#/data/${encodeURIComponent(folder)}/${encodeURIComponent(key)}`);
  return { page, errors, panel: panelOf(page, key) };
}

const panelOf = (page: Page, key: string) => page.getByRole('region', { name: `Key ${key}` });

/** The browser itself tells of each refusal. */
const but = (errors: string[], status: number) => errors.filter((error) => !error.includes(`status of ${status}`));

test('who was slower sees both values, and loses neither', async () => {
  await put('shop/tea', '{"price":4}');
  await put('shop/coffee', '5.10');
  const { page, errors, panel } = await open('shop/tea');
  const field = panel.getByRole('textbox', { name: 'Value' });
  const [edit, save] = ['Edit', 'Save'].map((name) => panel.getByRole('button', { name, exact: true }));
  await edit?.click();
  await field.fill('{"price":5}');
  await save?.click();
  await panel.getByText('version 2').waitFor();
  expect(await get('shop/tea')).toBe('{"price":5}');

  await edit?.click();
  await field.fill('{"price":6}');
  await put('shop/tea', '{"price":5,"organic":true}');
  await save?.click();
  await panel.getByRole('alert').getByText('This key changed while you were editing').waitFor();
  const both = panel.getByRole('region', { name: 'From their version to yours' });
  await both.getByText('"organic": true').waitFor();
  await both.getByText('"price": 6').waitFor();
  await keep(page, 'data-conflict');
  expect(await get('shop/tea')).toBe('{"price":5,"organic":true}');

  await panel.getByRole('button', { name: 'Keep editing' }).click();
  expect(await field.inputValue()).toBe('{"price":6}');
  await page.getByRole('region', { name: 'Keys' }).getByRole('link', { name: /coffee/ }).click();
  await panelOf(page, 'shop/coffee').getByText('5.10').waitFor();
  await page.goBack();
  expect(await field.inputValue()).toBe('{"price":6}');
  await field.fill('{"price":6,"organic":true}');
  await save?.click();
  await panel.getByText('version 4').waitFor();
  expect(await get('shop/tea')).toBe('{"price":6,"organic":true}');
  expect(but(errors, 412)).toEqual([]);
});

test('history shows what each version changed, and brings back an old one, also of a deleted key', async () => {
  for (const value of ['green\nsmall', 'green\nlarge', 'black\nlarge']) await put('shop/cup', value);
  const { page, errors, panel } = await open('shop/cup');
  await panel.getByRole('tab', { name: 'History' }).click();
  const versions = panel.getByRole('list', { name: 'Versions, newest first' }).getByRole('button');
  await versions.nth(1).click();
  const change = panel.getByRole('region', { name: 'What this version changed' });
  expect(await change.locator('.gone .text, .new .text').allTextContents()).toEqual(['small', 'large']);
  await panel.getByRole('tab', { name: 'Until now' }).click();
  const since = panel.getByRole('region', { name: 'What changed since' });
  expect(await since.locator('.gone .text, .new .text').allTextContents()).toEqual(['green', 'black']);
  await until('a time for each version', async () => await versions.locator('time').count() === 3);
  const written = Date.parse(await versions.locator('time').first().getAttribute('datetime') ?? '');
  expect(Math.abs(Date.now() - written)).toBeLessThan(600_000);
  await keep(page, 'data-history');

  await panel.getByRole('button', { name: 'Revert to this' }).click();
  await panel.getByText('version 4').first().waitFor();
  await until('one more version in the list', async () => await versions.count() === 4);
  expect(await get('shop/cup')).toBe('green\nlarge');

  await panel.getByRole('button', { name: /^Delete/ }).click();
  await page.getByRole('alertdialog').getByRole('button', { name: 'Delete', exact: true }).click();
  await panel.getByText('It was deleted at revision').waitFor();
  expect(await get('shop/cup')).toBe('status 404');
  await panel.getByRole('button', { name: 'History' }).click();
  await panel.getByText('Created at revision').waitFor();
  await panel.getByRole('button', { name: 'Recreate it' }).click();
  await panel.getByText('version 1').first().waitFor();
  expect(await get('shop/cup')).toBe('green\nlarge');

  await panel.getByRole('button', { name: 'Search earlier history' }).click();
  await panel.getByText(/^Deleted at revision/).waitFor();
  expect(await versions.count()).toBe(5);
  await panel.getByText('It created the key.').waitFor();
  await keep(page, 'data-history-deleted');
  await panel.getByRole('button', { name: 'Search earlier history' }).click();
  await panel.getByText('It did not exist before.').waitFor();
  expect(errors).toEqual([]);
});

test('what another client writes is seen as it happens, and takes nothing from whoever is typing', async () => {
  await put('live/first', 'one');
  const { page, errors } = await openPage(browser, `${cluster.urls[0]}/#/data/live%2F`);
  const keys = page.getByRole('region', { name: 'Keys' });
  await keys.getByRole('link', { name: /first/ }).waitFor();
  await page.keyboard.press('w');
  await page.getByRole('button', { name: 'Watching' }).waitFor();
  await put('live/second', 'two');
  await keys.getByText('2 keys at revision').waitFor();
  await page.getByRole('region', { name: 'Changes' }).getByRole('listitem').filter({ hasText: 'second' }).getByText('two').waitFor();
  await keep(page, 'data-watch');

  await keys.getByRole('link', { name: /second/ }).click();
  const panel = panelOf(page, 'live/second');
  await panel.getByText('two').waitFor();
  await put('live/second', 'three');
  await panel.getByText('three').waitFor();

  await page.keyboard.press('e');
  const field = panel.getByRole('textbox', { name: 'Value' });
  await field.fill('mine');
  await put('live/second', 'four');
  const changed = panel.getByText('It has changed since you opened it');
  await changed.waitFor();
  await keep(page, 'data-meanwhile');
  expect(await changed.isVisible()).toBe(true);
  expect(await field.inputValue()).toBe('mine');
  await fetch(urlOf('live/second'), { method: 'DELETE' });
  await panel.getByText('It was deleted since you opened it').waitFor();
  expect(await field.inputValue()).toBe('mine');
  await panel.getByRole('button', { name: 'Save' }).click();
  await panel.getByRole('alert').getByText('This key was deleted while you were editing').waitFor();
  await panel.getByRole('button', { name: 'Recreate it with my value' }).click();
  await panel.getByText('version 1').waitFor();
  expect(await get('live/second')).toBe('mine');
  expect(but(errors, 412)).toEqual([]);
});

test('a change is not lost when an older listing arrives after it', async () => {
  await put('late/first', 'one');
  const { page, errors } = await openPage(browser, `${cluster.urls[0]}/#/data/late%2F`);
  const keys = page.getByRole('region', { name: 'Keys' });
  await keys.getByText('1 key at revision').waitFor();
  await putKey(cluster.urls[0] as string, 'late/second', 'two'); // Applied on the page's node before the watch starts.
  const deliver = await holdResponse(page, /v1\/kv\?/, () => page.keyboard.press('w'));
  await put('late/third', 'three');
  await keys.getByRole('link', { name: /third/ }).waitFor();
  expect(await keys.getByRole('listitem').count()).toBe(2);
  await deliver();
  await keys.getByRole('link', { name: /second/ }).waitFor();
  expect(await keys.getByRole('listitem').count()).toBe(3);
  expect(errors).toEqual([]);
});

test('a page that nobody looks at for a minute lets go of all its streams, and goes on when somebody does', async () => {
  await put('hidden/first', 'one');
  const { page, errors } = await openPage(browser, `${cluster.urls[0]}/#/data/hidden%2F`);
  const streams = new Set<string>();
  page.on('request', (request) => { if (/v3\/watch|dashboard\/stream/.test(request.url())) streams.add(request.url()); });
  page.on('requestfailed', (request) => streams.delete(request.url()));
  await page.reload();
  const keys = page.getByRole('region', { name: 'Keys' });
  await keys.getByRole('link', { name: /first/ }).waitFor();
  await page.keyboard.press('w');
  await page.getByRole('button', { name: 'Watching' }).waitFor();
  await until('two streams', async () => streams.size === 2);

  await page.clock.install();
  const look = (isHidden: boolean) => page.evaluate((value) => {
    Object.defineProperty(document, 'hidden', { value, configurable: true });
    document.dispatchEvent(new Event('visibilitychange'));
  }, isHidden);
  await look(true);
  await page.clock.runFor(61_000);
  await until('no stream', async () => streams.size === 0);

  await put('hidden/second', 'two');
  await look(false);
  await keys.getByText('2 keys at revision').waitFor();
  await page.getByRole('button', { name: 'Watching' }).waitFor();
  expect(errors).toEqual([]);
});

test('a large folder is searched for a substring, and jumped through', async () => {
  const names = Array.from({ length: 6000 }, (_, index) => `many/${index % 100 === 99 ? `${index}/Tea` : index}`.replace(/\d+/, (digits) => digits.padStart(4, '0')));
  for (let at = 0; at < names.length; at += 120) {
    const success = names.slice(at, at + 120).map((name) => ({ request_put: { key: btoa(name) } }));
    await until('a batch of keys', () => post(`${cluster.urls[1]}/v3/kv/txn`, { success }));
  }
  const { page, errors } = await openPage(browser, `${cluster.urls[0]}/#/data/many%2F`);
  const keys = page.getByRole('region', { name: 'Keys' });
  await keys.getByLabel('Find keys by').selectOption('Contains');
  await keys.getByRole('searchbox').fill('tea');
  await keys.getByText('50 found in 5,099 keys').waitFor();
  await keep(page, 'data-search');
  await keys.getByRole('button', { name: 'Next page' }).click();
  await keys.getByText('10 found in 901 keys').waitFor();
  await keys.getByRole('link', { name: /^5099\/Tea/ }).click();
  await panelOf(page, 'many/5099/Tea').waitFor();
  await keys.getByLabel('Find keys by').selectOption('Jump to');
  await keys.getByText('No keys from here on').waitFor();
  await keys.getByRole('searchbox').fill('42');
  await keys.getByRole('listitem').first().getByText('4200').waitFor();
  expect(errors).toEqual([]);
});

async function expectSmallLayout(page: Page): Promise<void> {
  const { characters, elements } = await layoutSize(page);
  expect(characters).toBeLessThan(100_000);
  expect(elements).toBeLessThan(5000);
}

test.each(largeValues)('a large value stays usable: %s', async (name, valueOf) => {
  const key = `large/${name}`;
  for (const version of [1, 2]) await put(key, valueOf(version));
  const { page, errors, panel } = await open(key);
  await useLargeValue(panel, valueOf(3), () => expectSmallLayout(page));
  expect(Buffer.from(await (await fetch(urlOf(key))).arrayBuffer()).equals(valueOf(3))).toBe(true);
  expect(errors).toEqual([]);
});

test('a change inside a long line is shown, and the rest of the line on request', async () => {
  for (const middle of ['old', 'new']) await put('long/line', `${'a'.repeat(1000)}${middle}${'🦊'.repeat(500)}.`);
  const { page, errors, panel } = await open('long/line');
  await panel.getByRole('tab', { name: 'History' }).click();
  const line = panel.locator('.diff > .new .text');
  expect(await line.locator('mark').textContent()).toBe(`${'a'.repeat(40)}new`);
  expect(await line.getByRole('button').allTextContents()).toEqual(['560 more characters', '600 more characters']);
  await keep(page, 'data-long-line');
  expect(await accessibilityViolations(page)).toEqual([]);
  for (const name of ['560', '600']) await line.getByRole('button', { name }).click();
  await until('the whole line', async () => await line.textContent() === `${'a'.repeat(1000)}new${'🦊'.repeat(500)}.`);
  expect(errors).toEqual([]);
});

test('the longest keys, the deepest folders and a large response in the lab stay usable', async () => {
  const folder = `deep/${'/'.repeat(2000)}`;
  for (let index = 0; index < 10; index++) {
    await until('a long key', () => post(`${cluster.urls[1]}/v3/kv/put`, { key: btoa(`${folder}${index}${'a\0'.repeat(31_000)}`) }));
  }
  await put('colour', 'x'.repeat(1_500_000));
  const { page, errors } = await openPage(browser, `${cluster.urls[0]}/#/data/${encodeURIComponent(folder)}`);
  await page.getByText('10 keys at revision').waitFor();
  await expectSmallLayout(page);

  await page.goto(`${cluster.urls[0]}/#/lab/ask`);
  await page.getByRole('button', { name: 'Get', exact: true }).click();
  await page.getByRole('button', { name: 'Get on n1' }).click();
  await page.locator('.answers .read').waitFor();
  await expectSmallLayout(page);
  expect(errors).toEqual([]);
});
