import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { answer, doubleClick, failRequests, recordRequests, typeSlowly } from './hands';
import { accessibilityViolations, keep, openBrowser, openPage, post, startCluster, until, type Cluster } from './page';
import { outOfReach, phone } from './phone';

// The lab's controls do what they say, once, and stay where they are.

let cluster: Cluster;
let browser: Browser;

const url = (path: string) => `${cluster.urls[0]}${path}`;
const status = async () => await (await fetch(url('/lab/status'))).json() as
  { nodes: { name: string; up: boolean; pid: number }[]; faults: { kind: string; amount: number | null }[] };
const allUp = () => until('five nodes', async () => (await status()).nodes.filter((node) => node.up).length === 5);
const lead = (to: string) => until(`${to} as leader`, () => post(url('/v1/leader'), { to }));
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
const select = (page: Page, name: string) => page.locator(`[data-node="${name}"]`, { hasText: 'term' }).press('Enter');

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(5), openBrowser()]);
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  await until('a healed cluster', () => post(url('/lab/heal')));
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

test('an amount is cleared and typed slowly, survives a look at a node, and is injected once', async () => {
  const { page } = await openPage(browser, url('/#/lab'));
  const sent = recordRequests(page, 'POST', /lab\/faults/);
  await page.getByLabel('Fault', { exact: true }).selectOption('delay');
  await page.getByRole('group', { name: 'From' }).getByRole('button', { name: 'n2' }).click();
  await page.getByRole('group', { name: 'To', exact: true }).getByRole('button', { name: 'n3' }).click();
  const amount = page.getByLabel('By (ms)');
  for (const key of ['End', 'Backspace', 'Backspace', 'Backspace']) await amount.press(key);
  await typeSlowly(page, '50,5');
  expect(await amount.inputValue()).toBe('50,5');
  await select(page, 'n2');
  await button(page, 'Close (Esc)').click();
  await doubleClick(button(page, 'Delay'));
  await page.getByText('Faults (1)').waitFor();
  expect((await status()).faults.map((fault) => fault.amount)).toEqual([50.5]);
  expect(sent).toHaveLength(1);
});

test('a double click appends once', async () => {
  const { page } = await openPage(browser, url('/#/lab/ask'));
  const sent = recordRequests(page, 'POST', /\/keys\//);
  await button(page, 'Append').click();
  await doubleClick(button(page, 'Append on n1'));
  await page.getByText('teal is appended to colour').first().waitFor();
  expect(sent).toHaveLength(1);
});

test('leadership is transferred once, and only from the node that still leads', async () => {
  await lead('n2');
  const { page } = await openPage(browser, url('/'));
  const sent = recordRequests(page, 'POST', /v1\/leader/);
  await page.locator('[data-node="n2"].leader').press('Enter');
  const transfer = button(page, 'Transfer leadership');
  await doubleClick(transfer, 400);
  await page.getByText('n2 transferred its leadership').first().waitFor();
  await page.locator('[data-node="n2"].follower').waitFor();
  expect(sent).toHaveLength(1);
  expect(await transfer.isDisabled()).toBe(true);

  // To the page this looks like an election whose events have not arrived yet.
  await lead('n2');
  await page.route(url('/v1/leader'), (route) => route.fulfill({ json: { leader: 'n3' } }));
  await transfer.click();
  await page.getByText('n2 is no longer the leader.').waitFor();
  expect(sent).toHaveLength(1);
});

test.each(['learn/election/1', 'lab/tour/election/1'])('in %s, Esc closes the details first, and then the tour', async (route) => {
  const { page } = await openPage(browser, url(`/#/${route}`));
  await select(page, 'n2');
  await page.locator('.inspector').waitFor();
  await button(page, 'Close (Esc)').hover();
  await page.keyboard.press('Escape');
  await page.locator('.inspector').waitFor({ state: 'detached' });
  expect(page.url()).toContain(route);
  await button(page, 'Leave the tour (Esc)').hover();
  await page.keyboard.press('Escape');
  await page.locator('.tours').first().waitFor();
});

test('a tour does not count the test writer\'s earlier writes and gaps', async () => {
  const { page } = await openPage(browser, url('/#/lab'));
  await failRequests(page, /v1\/kv/);
  await button(page, 'Write').click();
  await page.locator('.lane', { hasText: 'unknown' }).waitFor();
  await page.goto(url('/#/lab/tour/leader-crash/1'));
  await button(page, 'Start writing').waitFor();
  expect(await page.locator('.lane').count()).toBe(0);
});

test('three nodes that are killed for 5 seconds, the page\'s own first, all die and all return', async () => {
  const pids = async () => (await status()).nodes.map((node) => node.pid);
  const before = await pids();
  const { page } = await openPage(browser, url('/#/lab'));
  await page.getByLabel('Fault', { exact: true }).selectOption('kill');
  for (const name of ['n1', 'n2', 'n3']) await page.getByRole('tabpanel').getByRole('button', { name }).click();
  await page.getByLabel('Duration').selectOption('5');
  await button(page, 'Kill the process').click();
  await until('a new process for n1', async () => (await pids())[0] !== before[0]);
  await allUp();
  expect((await pids()).map((pid, at) => pid === before[at])).toEqual([false, false, false, true, true]);
});

test('a double click only kills; removal asks, reports a failure, ends the fault, and frees the name', async () => {
  await lead('n1');
  const { page } = await openPage(browser, url('/#/lab'));
  const [kills, removals] = [recordRequests(page, 'POST', /lab\/nodes\/n5/), recordRequests(page, 'DELETE', /v1\/members/)];
  const places = () => page.locator('.inspector .actions button').evaluateAll((all) => all.map((one) => JSON.stringify([one.textContent, one.getBoundingClientRect()])));
  await select(page, 'n5');
  await button(page, 'Kill process').waitFor();
  const before = await places();
  await doubleClick(button(page, 'Kill process'));
  await page.locator('[data-node="n5"]', { hasText: 'unreachable' }).waitFor();
  expect(await places()).toEqual(before);
  expect(await accessibilityViolations(page)).toEqual([]);
  await keep(page, 'node-actions');

  const remove = button(page, 'Remove from the cluster');
  await remove.click();
  await answer(page, 'Cancel');
  expect([kills.length, removals.length]).toEqual([1, 0]);
  const restore = await failRequests(page, /v1\/members/);
  await remove.click();
  await answer(page, 'Remove');
  await page.getByText('The node is not responding.').waitFor();
  expect(await page.getByText('n5 was removed').count()).toBe(0);
  await restore();
  await remove.click();
  await answer(page, 'Remove');
  await page.getByText('No injected faults').waitFor();

  await doubleClick(page.getByRole('button', { name: /^Add a node/ }));
  await page.getByText('n5 has joined').waitFor();
  await allUp();
  await page.keyboard.press('u');
  await page.getByRole('alertdialog', { name: 'Remove n5 from the cluster?' }).waitFor();
  await answer(page, 'Cancel');
});

test('a phone reaches every action of a node', async () => {
  const { page } = await openPage(browser, url('/'), { ...phone, isPhone: true });
  await select(page, 'n2');
  await button(page, 'Kill process').waitFor();
  expect(await outOfReach(page)).toEqual([]);
});
