import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { answer, asksBeforeReload, doubleClick, failRequests, recordRequests, typeSlowly } from './hands';
import { accessibilityViolations, holdResponse, keep, openBrowser, openPage, post, putKey, startCluster, until, type Cluster } from './page';

// The Data view never writes by accident, loses no input, and shows nothing stale.

let cluster: Cluster;
let browser: Browser;
let page: Page;
let errors: string[];

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(1, false), openBrowser()]);
  for (const key of ['app/config/green', 'app/config/red', 'app/other', 'shop/tea']) await put(key, '1');
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  expect(errors.filter((error) => !error.startsWith('Failed to load resource'))).toEqual([]);
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

const url = (path = '') => `${cluster.urls[0]}${path}`;
const put = (key: string, value: string) => putKey(url(), key, value);
const get = async (key: string) => (await fetch(url(`/v1/kv/${encodeURIComponent(key)}`))).text();
const button = (name: string) => page.getByRole('button', { name, exact: true });
const keyField = () => page.getByRole('textbox', { name: 'Key', exact: true });
const valueField = () => page.getByRole('textbox', { name: 'Value' });
const list = () => page.getByRole('region', { name: 'Keys' });
const expectNames = (...names: string[]) =>
  until(`the rows ${names}`, async () => `${await list().locator('.rows .key-name').allTextContents()}` === `${names}`);

async function open(...parts: string[]): Promise<void> {
  ({ page, errors } = await openPage(browser, url(`/#/data/${parts.map(encodeURIComponent).join('/')}`)));
  await list().getByText('at revision').waitFor();
}

async function create(key: string, value: string): Promise<void> {
  await button('New key').click();
  await keyField().fill(key);
  await valueField().fill(value);
  await button('Create').click();
}

test('a new key overwrites no other key after a conflict, whatever its name becomes', async () => {
  await post(url('/v3/kv/txn'), { success: ['twin/a', 'twin/b'].map((key) => ({ request_put: { key: btoa(key), value: btoa('old') } })) });
  await open('twin/');
  await create('twin/a', 'new');
  for (const name of ['twin/a', 'twin/b', 'twin/c']) {
    await page.getByText('This key already exists').waitFor();
    await button('Keep editing').click();
    await keyField().fill(name);
    await button('Create').click();
  }
  await page.getByText('twin/c was saved').waitFor();
  expect(await Promise.all(['twin/a', 'twin/b', 'twin/c'].map(get))).toEqual(['old', 'old', 'new']);
});

test('creating a key that has the same value and a lease is a conflict', async () => {
  await fetch(url('/v1/kv/leased?ttl=3600'), { method: 'PUT', body: 'same' });
  await open('leased');
  await list().getByText('with a lease').waitFor({ state: 'attached' });
  await create('leased', 'same');
  await page.getByRole('alert').getByText(/nothing was written.*It has a lease/).waitFor();
  expect(await page.getByText('was saved').count()).toBe(0);
});

test('a conflict shows a difference that is only in the layout', async () => {
  await put('json', '{"a": 1}');
  await open();
  await create('json', '{\n  "a": 1\n}');
  await page.getByText('Only spaces or line ends differ').waitFor();
  expect(await page.locator('.diff .gone .text').allTextContents()).toEqual(['{"a": 1}']);
  await keep(page, 'data-layout-conflict');
});

test('a key is converted to hexadecimal and back, and a new key starts in a binary folder', async () => {
  await post(url('/v3/kv/put'), { key: btoa('\xff/old') });
  await open();
  await button('New key').click();
  await keyField().fill('cafe');
  await page.getByLabel('in hexadecimal').check();
  expect(await keyField().inputValue()).toBe('63 61 66 65');
  await page.getByLabel('in hexadecimal').uncheck();
  expect(await keyField().inputValue()).toBe('cafe');

  await open(`base64:${btoa('\xff/')}`);
  await button('New key').click();
  await keyField().press('End');
  await page.keyboard.type('61');
  await button('Create').click();
  await expectNames('a', 'old');
});

test('a slowly typed prefix narrows the list, and runs no shortcut', async () => {
  await open();
  const writes = recordRequests(page, 'PUT', /v1\/kv/);
  await page.getByRole('searchbox').click();
  await typeSlowly(page, 'app/con');
  await page.keyboard.type('fig/g\n');
  await expectNames('green');
  expect(await page.getByRole('dialog').count()).toBe(0);
  expect(await page.evaluate(() => document.activeElement?.id)).toBe('data-filter');
  expect(writes).toEqual([]);
});

test('letters run no shortcut after their field has lost the focus, or within a word', async () => {
  await open();
  await page.getByRole('searchbox').click();
  // One task, so that a busy machine cannot put a pause between the keystrokes.
  const unhandled = await page.evaluate(() => {
    const press = (key: string) => (document.activeElement as Element).dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true, cancelable: true }));
    press('a');
    (document.activeElement as HTMLElement).blur();
    return ['n', '1', 'Backspace', 'Escape', 'a', 'n', 'Escape', 'n'].filter(press);
  });
  expect(unhandled).toEqual(['n', '1', 'Backspace', 'Escape', 'a', 'n', 'Escape']);
  await page.getByRole('dialog', { name: 'New key' }).waitFor();
});

test('the filter agrees with the list after a breadcrumb, and a search is part of the URL', async () => {
  await open('app/config/g');
  await page.getByRole('navigation', { name: 'Folders' }).getByRole('link', { name: 'config' }).click();
  await expectNames('green', 'red');
  expect(await page.getByRole('searchbox').inputValue()).toBe('');
  await page.getByLabel('Find keys by').selectOption('Contains');
  await page.getByRole('searchbox').fill('EE');
  await expectNames('green');
  await list().getByRole('link', { name: /green/ }).click();
  await page.reload();
  await expectNames('green');
  await page.getByRole('region', { name: 'Key app/config/green' }).waitFor();
  expect(await page.getByRole('searchbox').inputValue()).toBe('EE');
});

test('a dialog keeps its text through a drag, and asks before Esc, the backdrop, Back or a reload loses it', async () => {
  await open();
  await list().getByRole('link', { name: /shop/ }).click();
  await expectNames('tea');
  await button('New key').click();
  expect(await asksBeforeReload(page)).toBe(false);
  await valueField().fill('precious');
  await valueField().hover();
  await page.mouse.down();
  await page.mouse.move(5, 400);
  await page.mouse.up();
  expect(await page.locator('dialog').count()).toBe(1);
  expect(await asksBeforeReload(page)).toBe(true);

  const address = page.url();
  for (let presses = 0; presses < 4; presses++) await page.keyboard.press('Escape');
  for (const leave of [() => page.keyboard.press('Escape'), () => page.mouse.click(5, 400), () => button('Cancel').click(), () => page.goBack()]) {
    await leave();
    await answer(page, 'Keep editing');
    expect([await valueField().inputValue(), page.url()]).toEqual(['precious', address]);
  }
  await page.goBack();
  await page.getByRole('alertdialog').waitFor();
  await keep(page, 'discard');
  expect(await accessibilityViolations(page)).toEqual([]);
  await answer(page, 'Discard');
  await list().getByRole('link', { name: /shop/ }).waitFor();
  expect([await page.locator('dialog').count(), await asksBeforeReload(page)]).toEqual([0, false]);
});

test('an edit keeps its file through a navigation and a failed write', async () => {
  await put('file/a', 'old');
  await open('file/', 'file/a');
  await button('Edit').click();
  await page.locator('input[type=file]').setInputFiles({ name: 'new.txt', mimeType: 'text/plain', buffer: Buffer.from('new') });
  await page.getByText('new.txt').waitFor();
  await page.getByRole('link', { name: 'Usage' }).click();
  await page.getByText('What fills the store').waitFor();
  expect(await asksBeforeReload(page)).toBe(true);
  const repair = await failRequests(page, /\/kv\//);
  await page.goBack();
  await button('Save').click();
  await page.getByText('The write may have been applied').waitFor();
  await repair();
  await button('Save').click();
  await page.getByText('file/a was saved').waitFor();
  expect([await get('file/a'), await asksBeforeReload(page)]).toEqual(['new', false]);
});

test('a double click writes once, and does not answer the question that it opens', async () => {
  for (const value of ['one', 'two']) await put('double', value);
  await open('', 'double');
  await page.getByRole('tab', { name: 'History' }).click();
  await page.getByRole('button', { name: /^Revision/ }).click();
  const writes = recordRequests(page, 'PUT', /v1\/kv/);
  await doubleClick(button('Revert to this'));
  await page.getByText('version 3').first().waitFor();
  await doubleClick(button('Delete (Del)'));
  await page.getByRole('alertdialog').getByText('It has had 3 versions').waitFor();
  await page.keyboard.press('Enter');
  await page.getByRole('alertdialog').waitFor({ state: 'detached' });
  expect([writes.length, await get('double')]).toEqual([1, 'one']);
});

test('a folder or key that is loading or has failed shows nothing of what was there before', async () => {
  await open('app/');
  const deliver = await holdResponse(page, /v1\/kv\?/, () => list().getByRole('link', { name: /config/ }).click());
  expect(await list().getByText(/other|at revision/).count()).toBe(0);
  await deliver();
  await list().getByRole('link', { name: /green/ }).click();
  const panel = page.getByRole('region', { name: 'Key app/config/green' });
  await panel.locator('.value').waitFor();

  const repair = await failRequests(page, /v1\/kv\?|kv\/range/);
  await panel.getByRole('button', { name: 'Refresh' }).click();
  await panel.getByRole('alert').waitFor();
  expect(await panel.locator('.value, .facts').count()).toBe(0);
  await page.getByRole('link', { name: 'app', exact: true }).click();
  await list().getByRole('alert').waitFor();
  expect(await list().getByText(/green|at revision/).count()).toBe(0);
  await repair();
  await list().getByRole('alert').getByRole('button').click();
  await expectNames('config/', 'other');
});
