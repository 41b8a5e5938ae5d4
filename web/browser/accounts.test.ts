import { mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { answer, doubleClick, failRequests, logIn, recordRequests } from './hands';
import { accessibilityViolations, keep, openBrowser, openPage, post, putKey, startCluster, until, type Cluster } from './page';
import { outOfReach, phone } from './phone';

// Users, Usage, On call and the login, on one node with authentication.

const password = 'secret';
const headers = { Authorization: `Basic ${btoa(`root:${password}`)}` };
const directory = mkdtempSync(join(tmpdir(), 'kvorum-accounts-'));

let cluster: Cluster;
let browser: Browser;
let page: Page;
let errors: string[];

const url = (path = '') => `${cluster.urls[0]}${path}`;
const button = (name: string) => page.getByRole('button', { name, exact: true });
const dialog = () => page.getByRole('dialog');
const asRoot = (method: string, body: object) => fetch(url(`/v3/auth/${method}`), { method: 'POST', headers, body: JSON.stringify(body) });
const accessOf = async (role: string) =>
  (await (await asRoot('role/get', { role })).json() as { perm?: { permType?: string }[] }).perm?.map((one) => one.permType ?? 'READ');

async function open(route: string, user = 'root', options = {}): Promise<void> {
  ({ page, errors } = await openPage(browser, url(`/#/${route}`), options));
  await logIn(page, user, password);
  await button('Log out').waitFor();
}

async function submit(title: string, fields: Record<string, string>): Promise<void> {
  for (const [label, value] of Object.entries(fields)) await dialog().getByLabel(label, { exact: true }).fill(value);
  await dialog().getByRole('button', { name: title }).click();
}

beforeAll(async () => {
  const settings = { KVORUM_BACKUP_DIR: join(directory, 'backups'), KVORUM_BCRYPT_COST: '4' };
  [cluster, browser] = await Promise.all([startCluster(1, false, settings), openBrowser()]);
  const call = (method: string, body: object = {}) => post(url(`/v3/auth/${method}`), body);
  for (const key of ['shop/tea', 'notes/mine']) await putKey(url(), key, '1');
  for (const [name, permType, folder] of [['shop', 'READWRITE', 'shop'], ['reader', 'READ', 'shop'], ['notes', 'READWRITE', 'notes']]) {
    await call('role/add', { name });
    await call('role/grant', { name, perm: { permType, key: btoa(`${folder}/`), range_end: btoa(`${folder}0`) } });
  }
  for (const [user, roles] of Object.entries({ root: ['root'], admin: ['root'], reader: ['reader'], writer: ['reader', 'notes'] })) {
    await call('user/add', { name: user, password });
    for (const role of roles) await call('user/grant', { user, role });
  }
  await call('user/add', { name: 'robot', options: { no_password: true } });
  await call('enable');
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  expect(errors.filter((error) => !error.startsWith('Failed to load resource'))).toEqual([]);
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

test('narrowing or revoking a permission asks first, also after a double click', async () => {
  await open('users/role/shop');
  await button('Grant permission').click();
  await submit('Grant permission', { Prefix: 'shop/' });
  await page.getByRole('alertdialog').getByText('loses write access').waitFor();
  await keep(page, 'users-narrow');
  await answer(page, 'Cancel');
  expect(await accessOf('shop')).toEqual(['READWRITE']);
  await submit('Grant permission', {});
  await answer(page, 'Replace');

  const revocations = recordRequests(page, 'POST', /role\/revoke/);
  await doubleClick(button('Revoke Read: prefix shop/'));
  await page.getByRole('alertdialog').waitFor();
  expect(await accessOf('shop')).toEqual(['READ']);
  await doubleClick(button('Revoke'));
  await page.getByText('No permissions').waitFor();
  expect(revocations).toHaveLength(1);
});

test('mistakes and failures are explained, and the form keeps its text', async () => {
  await open('users/user/root');
  await page.getByText('this user cannot be deleted').waitFor();
  expect(await page.getByRole('button', { name: /^(Delete user|Revoke)/ }).count()).toBe(0);
  await button('Add user').click();
  for (const [name, secret, words] of [
    [' ', 'x', 'Enter a name'], ['ada ', 'x', 'must not begin or end with a space'],
    ['ada', 'ä'.repeat(37), 'at most 72 bytes; this one has 74'], ['reader', 'x', 'A user with this name already exists'],
  ] as const) {
    await submit('Add user', { Name: name, Password: secret, 'Repeat password': secret });
    await dialog().getByRole('alert').getByText(words).waitFor();
  }
  await page.keyboard.press('Escape');
  await answer(page, 'Discard');

  await button('Change password').click();
  await failRequests(page, /v3\/auth/);
  await submit('Change password', { Password: 'next', 'Repeat password': 'next' });
  await dialog().getByText('may have been applied').waitFor();
  await page.getByRole('region', { name: 'Selected user' }).getByText('Retry').waitFor();
  expect(await dialog().getByLabel('Password', { exact: true }).inputValue()).toBe('next');
});

test('a password change is confirmed only if it happened, and the own session continues', async () => {
  await open('users/user/admin', 'admin');
  await button('Change password').click();
  await submit('Change password', { Password: 'next', 'Repeat password': 'next' });
  await page.getByText('The password of admin was changed').waitFor();
  await page.getByRole('link', { name: 'robot' }).click();
  await page.getByRole('heading', { name: 'User robot' }).waitFor();
  await button('Change password').click();
  await submit('Change password', { Password: 'next', 'Repeat password': 'next' });
  await dialog().getByRole('alert').getByText('does not accept the new password').waitFor();
});

test('a user is offered only the writes that its roles allow', async () => {
  await open('data/shop%2F/shop%2Ftea', 'reader');
  await page.getByText('read-only').waitFor();
  await page.keyboard.press('e');
  expect(await page.locator('.editor').or(page.getByRole('button', { name: /^(Edit|Delete|New key)/ })).count()).toBe(0);

  await open('data/shop%2F/shop%2Ftea', 'writer');
  await page.getByText('read-only').waitFor();
  await page.goto(url('/#/data/notes%2F/notes%2Fmine'));
  await button('Edit').click();
  await page.getByRole('textbox', { name: 'Value' }).waitFor();
});

test('an expired login hides unsaved text, and keeps it for the same user', async () => {
  await open('data/notes%2F', 'writer');
  await page.reload(); // Forgets the password, so that the token cannot be renewed.
  await button('New key').click();
  await page.getByRole('textbox', { name: 'Key', exact: true }).fill('notes/late');
  await page.getByRole('textbox', { name: 'Value' }).fill('precious');
  await asRoot('user/changepw', { name: 'writer', password });
  await page.getByText('Your session has ended').waitFor();
  for (let presses = 0; presses < 3; presses++) await page.keyboard.press('Escape');
  expect(await page.evaluate(() => document.elementFromPoint(5, 5)?.className)).toBe('login-cover');
  await keep(page, 'login-expired');
  expect(await accessibilityViolations(page)).toEqual([]);
  await logIn(page, 'reader', password);
  await answer(page, 'Keep editing');
  await logIn(page, 'writer', password);
  await button('Create').click();
  await page.getByRole('region', { name: 'Key notes/late' }).getByText('precious').waitFor();

  await button('Edit').click();
  await page.getByRole('textbox', { name: 'Value' }).fill('private');
  await button('Log out').click();
  await Promise.all([page.waitForEvent('load'), answer(page, 'Discard')]);
  await button('Log in').waitFor();
});

test('on a phone, the header is whole and a tapped user opens in sight', async () => {
  await open('users', 'root', { ...phone, isPhone: true });
  for (const width of [1200, phone.width]) {
    await page.setViewportSize({ ...phone, width });
    expect(await page.locator('.top .button .own-name').evaluate((name) => name.scrollWidth - name.clientWidth)).toBe(0);
  }
  await page.getByRole('link', { name: 'writer' }).tap();
  const box = await button('Delete user').boundingBox();
  expect(box?.y).toBeLessThan(phone.height / 2 + 100);
  await keep(page, 'phone-user');
  expect(await outOfReach(page)).toEqual([]);
  await page.getByRole('link', { name: 'All users and roles' }).tap();
  await button('Add role').waitFor();
});

test('Usage says that memory is not stored data, and On call offers no backup that was moved away', async () => {
  await open('usage');
  await page.getByRole('columnheader', { name: 'Request memory' }).waitFor();
  await page.getByText('It is not stored data').waitFor();
  await page.goto(url('/#/on-call/backups'));
  await page.getByText('snapshot restore').waitFor();
  renameSync(join(directory, 'backups'), join(directory, 'moved'));
  await page.getByText('The file is no longer in the directory').waitFor();
  expect(await page.getByText('snapshot restore').count()).toBe(0);
});

test('the prefix of On call keeps the focus when it is applied', async () => {
  await open('on-call');
  await page.getByLabel('Name prefix').click();
  await page.keyboard.type('job\n');
  await page.getByText(/No lock is held.* under job/).waitFor();
  await page.keyboard.type('1\n');
  await until('the longer prefix', async () => page.url().endsWith('/locks/job1'));
});
