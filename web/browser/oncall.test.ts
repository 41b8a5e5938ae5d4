import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { accessibilityViolations, end, keep, openBrowser, openPage, post, program, putKey, startCluster, until, type Cluster } from './page';
import { outOfReach, phone } from './phone';

// One page, which each test also looks at in the width of a phone.

const markup = '<img src=x onerror=alert(1)>';
const directory = mkdtempSync(join(tmpdir(), "kvorum-it's $here "));
const holders: ChildProcess[] = [];

let cluster: Cluster;
let browser: Browser;
let page: Page;
let errors: string[];

const url = (path = '') => `${cluster.urls[0]}${path}`;
const card = (name: string) => page.getByRole('article').filter({ has: page.getByRole('heading', { name }) });

/** Starts `kvorum lock` or `kvorum elect`, and waits until it holds or waits. */
async function contend(...words: string[]): Promise<ChildProcess> {
  const child = spawn(program(), [...words, '--ttl', '1h', '--endpoints', url()]);
  holders.push(child);
  await new Promise((resolve) => [child.stdout, child.stderr].forEach((stream) => stream.once('data', resolve)));
  return child;
}

async function expectUsable(name: string): Promise<void> {
  await keep(page, `on-call-${name}`);
  expect(await accessibilityViolations(page)).toEqual([]);
  await page.setViewportSize(phone);
  await keep(page, `phone-on-call-${name}`);
  expect(await outOfReach(page)).toEqual([]);
  await page.setViewportSize({ width: 1280, height: 800 });
  expect(await page.locator('img').count()).toBe(0);
  expect(errors).toEqual([]);
}

beforeAll(async () => {
  const settings = { KVORUM_ARCHIVE: join(directory, 'archive'), KVORUM_BACKUP_DIR: join(directory, 'backups') };
  [cluster, browser] = await Promise.all([startCluster(3, false, settings), openBrowser()]);
  ({ page, errors } = await openPage(browser, url('/#/on-call')));
});

afterAll(async () => {
  await browser?.close();
  await Promise.all(holders.map(end));
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

test('locks show their holders and waiters, and follow a release', async () => {
  await page.getByText('No lock is held').waitFor();
  const first = await contend('lock', 'reports');
  const second = await contend('lock', 'reports');
  await contend('elect', markup, markup);
  await post(url('/v3/lease/grant'), { ID: 171, TTL: 3600 });
  await post(url('/v3/kv/put'), { key: btoa('etcd\xff\n/ab'), lease: 171 });
  await card('etcd\\xff\\x0a').getByText('no description').waitFor();
  const rows = card('reports').getByRole('listitem');
  expect(await rows.allTextContents()).toEqual([
    expect.stringMatching(`^holdssince .*client says .*@.* pid ${first.pid}\\D`), expect.stringMatching(`^waitssince .* pid ${second.pid}\\D`)]);
  expect(await card(markup).textContent()).toMatch(/election.*leads.*pid \d+.*value <img/);
  await expectUsable('locks');

  await end(first);
  await rows.filter({ hasText: 'holds' }).getByText(`pid ${second.pid}`).waitFor();
  await page.getByLabel('Name prefix').fill('rep');
  await page.getByLabel('Name prefix').press('Enter');
  await until('only one lock', async () => await page.getByRole('article').count() === 1);
});

test('queues show their depth, oldest item and dead letters, and a long list says that it is incomplete', async () => {
  const item = (folder: string, digit: string) => `${folder}/${digit.repeat(36)}`;
  for (const key of [item('jobs/items', 'f'), item('jobs/items', '0'), item('jobs/dead', '1'), `jobs/dead/000000000003${'0'.repeat(16)}00000500`]) await putKey(url(), key, `${markup} ${key.at(-1)}`);
  await putKey(url(), `jobs/errors/000000000003${'0'.repeat(16)}00000500`, `System.Exception: ${markup}`);
  await page.getByRole('tab', { name: 'Queues' }).click();
  await card('jobs').getByText(`${markup} f`).waitFor();
  expect(await card('jobs').textContent()).toMatch(/Depth2 .*Dead letters2/);
  expect(await card('jobs').getByRole('listitem').allTextContents()).toEqual([
    expect.stringContaining(`after 5 attempts: ${markup} 0Last error: System.Exception: ${markup}`), expect.stringContaining(`: ${markup} 1`)]);
  await card('jobs').getByText('kvorum dead-letters requeue jobs --all').waitFor();
  await expectUsable('queues');
  await page.getByRole('link', { name: 'Show their keys' }).click();
  await page.getByText('2 keys at revision').waitFor();

  await post(url('/v3/kv/txn'), { success: Array.from({ length: 100 }, (_, index) => ({ request_put: { key: btoa(item(`a${index}/items`, '0')) } })) });
  await page.goBack();
  await page.getByText('This list is incomplete').getByRole('link').click();
  await card('jobs').waitFor();
});

test('the commands that the page shows restore the archive and a backup', async () => {
  await putKey(url(), 'last', 'write');
  const { revision } = await (await fetch(url('/v1/revision'))).json() as { revision: number };
  await page.getByRole('tab', { name: 'Backups' }).click();
  await page.getByText(`ago), revision ${revision}`).waitFor();
  const commands = page.locator('code', { hasText: 'snapshot restore' });
  await until('three backups', async () => await card('last backup').getByText(/^revision \d+, [\d.]+\s\w*B, .* ago/).count() === 3);
  expect(await commands.count()).toBe(2);
  await expectUsable('backups');

  for (const [index, command] of (await commands.allTextContents()).entries()) {
    const script = `kvorum() { "$0" "$@"; }; ${command} --name restored --data-dir restored-${index}`;
    const { stdout, stderr } = await promisify(execFile)('sh', ['-c', script, program()], { cwd: directory });
    expect(stdout + stderr).toMatch(index === 0 ? `revision ${revision} ` : /revision/i);
  }
});

test('the first election is no leader change, and a long warning takes two lines of a phone', async () => {
  await page.goto(url('/#/health'));
  await page.locator('.chart canvas').first().waitFor();
  const { term } = await (await fetch(url('/v1/leader'))).json() as { term: number };
  if (term === 1) await page.getByText('No leader change').waitFor(); // A busy machine may really change its leader.

  await page.setViewportSize(phone);
  const lines = await page.locator('.verdict strong').evaluate((text) => {
    text.append(' A long warning.'.repeat(20));
    return text.clientHeight / parseFloat(getComputedStyle(text).lineHeight);
  });
  expect(Math.round(lines)).toBe(2);
});
