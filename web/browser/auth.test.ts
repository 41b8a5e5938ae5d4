import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { accessibilityViolations, keep, openBrowser, post, patience, putKey, startCluster, until, type Cluster } from './page';

// The tests build on each other, in one tab.

const user = '<img src=x onerror=alert(1)>';
const password = 'pässword ✓';

let cluster: Cluster;
let browser: Browser;
let page: Page;
const scriptErrors: string[] = [];

const url = (path: string, node = 0) => `${cluster.urls[node]}${path}`;
const button = (name: string) => page.getByRole('button', { name, exact: true });
const link = (name: string) => page.getByRole('link', { name, exact: true });
const token = () => page.evaluate(() => Object.values(sessionStorage).join());
const headers = { Authorization: `Basic ${Buffer.from(`root:${password}`).toString('base64')}` };
const asRoot = (method: string, path: string, body?: string) => fetch(url(path), { method, body, headers });
const put = (key: string) => putKey(url(''), key, '1', headers);

async function logIn(name: string, secret = password): Promise<void> {
  await page.getByLabel('User name').fill(name);
  await page.getByLabel('Password').fill(secret);
  await button('Log in').click();
}

async function submit(action: string, fields: Record<string, string>, choices: Record<string, string> = {}): Promise<void> {
  await button(action).click();
  const dialog = page.getByRole('dialog');
  for (const [label, value] of Object.entries(fields)) await dialog.getByLabel(label, { exact: true }).fill(value);
  for (const [label, value] of Object.entries(choices)) await dialog.getByLabel(label, { exact: true }).selectOption(value);
  await dialog.getByRole('button', { name: action }).click();
  await dialog.waitFor({ state: 'detached' });
}

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(3), openBrowser()]);
  await until('the root user', () => post(url('/v3/auth/user/add'), { name: 'root', password }));
  await post(url('/v3/auth/user/grant'), { user: 'root', role: 'root' });
  page = await (await browser.newContext({ viewport: { width: 1280, height: 800 } })).newPage();
  page.setDefaultTimeout(patience);
  page.on('pageerror', (error) => scriptErrors.push(error.message));
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
  expect(scriptErrors).toEqual([]);
});

test('an open page asks for a login once authentication is enabled', async () => {
  await page.goto(url('/#/users'));
  await link('root').waitFor();
  await post(url('/v3/auth/enable'));
  await logIn('root', 'wrong');
  await page.getByText('Incorrect user name or password').waitFor();
  await keep(page, 'login');
  expect(await accessibilityViolations(page)).toEqual([]);
  await logIn('root');
  await button('Log out').waitFor();
  expect(await page.context().cookies()).toEqual([]);
  expect(await page.evaluate(() => JSON.stringify([localStorage, sessionStorage]))).not.toContain(password);
});

test('root manages users and roles, whose names stay text', async () => {
  await submit('Add role', { Name: 'shop' });
  await submit('Grant permission', { Prefix: 'payroll/' });
  await submit('Grant permission', { Prefix: 'shop/' }, { Access: 'READWRITE' });
  await button('Revoke Read: prefix payroll/').click();
  await button('Revoke').click();
  await button('Revoke Read: prefix payroll/').waitFor({ state: 'detached' });
  await submit('Add user', { Name: user, Password: password, 'Repeat password': password });
  await submit('Grant role', {}, { Role: 'shop' });
  await button('Revoke shop').waitFor();
  await link(user).waitFor();
  expect(await page.locator('img').count()).toBe(0);
  await keep(page, 'users');
  expect(await accessibilityViolations(page)).toEqual([]);
});

test('usage shows prefixes, quotas and the load of all nodes, and names stay text', async () => {
  await put(`${user}/a/1`);
  for (const [subject, body] of [['prefixes?prefix', '{"keys":1}'], ['users?user', '{"leases":5}']]) {
    const name = encodeURIComponent(subject === 'users?user' ? user : `${user}/a/`);
    await fetch(url(`/v1/quotas/${subject}=${name}`), { method: 'PUT', body, headers: { ...headers, 'Content-Type': 'application/json' } });
  }
  const before = page.url();
  await link('Usage').click();
  const largest = page.getByRole('region', { name: 'The largest prefixes and keys' });
  await largest.getByRole('link', { name: `${user}/`, exact: true }).click();
  await largest.getByText('quota full').waitFor();
  await page.getByRole('region', { name: 'Quotas of users' }).getByText(user).waitFor();
  await page.getByText('Summed over n1, n2, n3.').waitFor();
  await page.getByRole('region', { name: 'The busiest users' }).getByText('root').waitFor();
  expect(await page.locator('img').count()).toBe(0);
  await keep(page, 'usage');
  expect(await accessibilityViolations(page)).toEqual([]);
  await page.goto(before);
});

test('another origin can neither read nor write while root is logged in', async () => {
  const site = createServer((_, response) => response.setHeader('Content-Type', 'text/html').end('<body>'));
  await new Promise<void>((resolve) => site.listen(0, '127.0.0.1', resolve));
  const other = await page.context().newPage();
  try {
    await other.goto(`http://127.0.0.1:${(site.address() as AddressInfo).port}`);
    const write = other.waitForResponse(url('/v3/kv/put')).then((response) => response.status());
    const outcomes = await other.evaluate(({ node, authorization }) => Promise.all([
      fetch(`${node}/v3/kv/put`, { method: 'POST', mode: 'no-cors', credentials: 'include', body: `{"key":"${btoa('forged')}"}` }),
      fetch(`${node}/v1/auth`, { credentials: 'include' }),
      fetch(`${node}/v1/kv/forged`, { method: 'PUT', headers: { authorization } }),
    ].map((request) => request.then((response) => response.type, () => 'blocked'))), { node: url(''), authorization: await token() });
    expect([await write, ...outcomes]).toEqual([403, 'opaque', 'blocked', 'blocked']);
    // A navigation has no Origin header, so the browser must have no credentials to add.
    expect((await other.goto(url('/dashboard/info')))?.status()).toBe(401);
    expect((await asRoot('GET', '/v1/kv/forged')).status).toBe(404);
  } finally {
    await other.close();
    site.close();
  }
});

test('a token that is rejected is renewed, survives a reload, and is revoked by logging out', async () => {
  const first = await token();
  await fetch(url('/v1/auth/logout'), { method: 'POST', headers: { authorization: first } });
  const authorization = await until('a new token', async () => await token() !== first && token());
  await page.reload();
  await Promise.all([page.waitForEvent('load'), button('Log out').click()]);
  await button('Log in').waitFor();
  expect(await token()).toBe('');
  expect((await fetch(url('/dashboard/info'), { headers: { authorization } })).status).toBe(401);
});

test('a user with one prefix sees only its keys, until the password changes', async () => {
  for (const key of ['payroll/boss', 'shop/tea']) await put(key);
  await logIn(user);
  await page.getByText('requires the root role').waitFor();
  await link('Cluster').click();
  await page.getByTitle('put shop/tea').first().waitFor();
  await page.getByTitle('put (hidden)').first().waitFor();
  expect(await page.content()).not.toContain('payroll');

  await link('Data').click();
  await page.getByRole('button', { name: /^Group keys/ }).click();
  await page.getByText('shop/tea').waitFor();
  await button('Watch').click();
  await page.getByText('Watching requires read access').waitFor();
  expect(await page.content()).not.toContain('payroll');
  await keep(page, 'one-prefix');
  await page.goto(url('/#/data/shop%2F'));
  await button('Watching').waitFor();
  await put('shop/coffee');
  await page.getByRole('region', { name: 'Changes' }).getByText('shop/coffee').waitFor();

  await asRoot('POST', '/v3/auth/user/changepw', JSON.stringify({ name: user, password: 'another' }));
  await page.getByText('Your session has ended').waitFor();
});

test('a login form whose node has stopped responding logs in through another member', async () => {
  process.kill(cluster.pids[0] as number, 'SIGSTOP');
  try {
    await logIn('root');
    await page.getByText(/Connected through n[23]/).waitFor();
  } finally {
    process.kill(cluster.pids[0] as number, 'SIGCONT');
  }
  await page.evaluate(() => sessionStorage.clear());
  await page.reload();
});

test('the page continues through another member in the same view, even with an invalid token', async () => {
  await put('rejoined'); // Without a quorum, a login yields no token.
  await logIn('root');
  await link('Lab').click();
  await page.getByText('3 of 3 nodes up').waitFor();
  // The page cannot notice the logout before its node dies.
  const expired = await token();
  process.kill(cluster.pids[0] as number, 'SIGSTOP');
  await page.route('**/dashboard/stream', async (route) => {
    await until('the end of the token', async () => (await fetch(route.request().url().replace('stream', 'info'), { headers: { Authorization: expired } })).status === 401);
    await route.continue().catch(() => {});
  });
  await until('the logout', async () => [200, 204, 401].includes((await fetch(url('/v1/auth/logout', 1), { method: 'POST', headers: { Authorization: expired } })).status));
  process.kill(cluster.pids[0] as number, 'SIGKILL');
  await page.getByText(/Connected through n[23]/).waitFor();
  await page.getByText('Writes are available, but n1 is down').waitFor();
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  expect(await token()).not.toBe(expired);
  expect(page.url()).toBe(url('/#/lab'));
  await page.locator('[data-node="n2"]').press('Enter');
  await button('Stop Raft').click();
  await page.getByText('Writes are unavailable: 2 of 3 nodes are down').waitFor();
  await keep(page, 'failover');
});

test('logging in works without a quorum, and stores nothing', async () => {
  await page.goto(url('/#/health', 2));
  await logIn('root');
  await page.getByText('Writes are unavailable').waitFor();
  expect(await token()).toBe('');
  await keep(page, 'no-quorum');
});
