import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { say } from '../src/views/health/figures';
import { keep, openBrowser, openPage, post, startCluster, until, type Cluster } from './page';

// The views of the lab, of time and of health beside what the nodes answer when they are asked.

let cluster: Cluster;
let browser: Browser;

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(3), openBrowser()]);
});

afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

const url = (path: string, node = 0) => `${cluster.urls[node]}${path}`;
const nodeText = (page: Page, name: string) => page.locator(`[data-node="${name}"]`).first().textContent();

interface Fault { id: string; text: string; owner: string }

const faults = async () => (await (await fetch(url('/lab/status'))).json() as { faults: Fault[] }).faults;
const leaderOf = async () => (await (await fetch(url('/'), { headers: { Accept: 'application/json' } })).json() as
  { status: { leader: string | null } }).status.leader;

test('the lab view shows the faults that the API tells, and what a person does there reaches it', async () => {
  await post(url('/lab/faults'), { kind: 'delay', from: ['n1'], to: ['n2'], amount: 5, owner: 'somebody', seconds: 600 });
  await post(url('/lab/nodes/n3/stop'));
  const { page, errors } = await openPage(browser, url('/#/lab'));
  const list = page.getByRole('region', { name: 'Faults' });
  for (const fault of await faults()) await list.locator('li', { hasText: fault.text }).filter({ hasText: fault.owner }).waitFor();
  expect(await list.locator('li').count()).toBe(2);
  await until('n3 stopped in the picture', async () => (await nodeText(page, 'n3'))?.includes('stopped'));
  await keep(page, 'lab-faults');

  await list.getByRole('button', { name: 'Heal all' }).click();
  await list.getByText('No injected faults').waitFor();
  expect(await faults()).toEqual([]);

  // And back: a fault that is made on the page is one for the API.
  await page.getByLabel('Fault', { exact: true }).selectOption('isolate');
  await page.getByRole('tabpanel').getByRole('button', { name: 'n3' }).click();
  await page.getByRole('tabpanel').locator('button[type="submit"]').click();
  await until('the fault of the page', async () => (await faults())[0]?.owner === 'page');
  await list.getByText((await faults())[0]?.text ?? '', { exact: false }).waitFor();
  await post(url('/lab/heal'));
  expect(errors).toEqual([]);
});

test('the test writer goes on in other views, which say so and can stop it', async () => {
  const { page, errors } = await openPage(browser, url('/#/lab'));
  await page.getByRole('region', { name: 'Test writer' }).getByRole('button', { name: 'Write', exact: true }).click();
  await page.getByRole('link', { name: 'Data', exact: true }).click();
  const written = async () => Number(await (await fetch(url('/v1/kv/lab%2Fwriter%2Fn1'))).text());
  const before = await written();
  await until('more writes', async () => await written() > before);
  const stop = page.getByRole('button', { name: /^Stop writing/ });
  await stop.click();
  await stop.waitFor({ state: 'detached' });
  await page.getByRole('link', { name: 'Lab', exact: true }).click();
  await page.getByRole('region', { name: 'Test writer' }).getByRole('button', { name: 'Write', exact: true }).waitFor();
  expect(errors).toEqual([]);
});

test('the time view shows who led then, and who leads now', async () => {
  const before = await until('a leader', leaderOf);
  const then = Date.now();
  // Until the page shows it, the moment must have passed.
  await new Promise((resolve) => setTimeout(resolve, 1000));
  const next = ['n1', 'n2', 'n3'].find((name) => name !== before) as string;
  await post(url('/v1/leader'), { to: next });
  await until(`${next} as leader`, async () => await leaderOf() === next);
  const { page, errors } = await openPage(browser, url(`/#/time/${then}`));
  await until(`${before} leading in the past`, async () => (await nodeText(page, before))?.includes('leader'));
  expect(await nodeText(page, next)).toContain('follower');
  await page.getByRole('button', { name: /Back to now/ }).click();
  await until(`${next} leading now`, async () => (await nodeText(page, next))?.includes('leader'));
  expect(await nodeText(page, before)).toContain('follower');
  expect(errors).toEqual([]);
});

test('the health view shows the figures that the nodes recorded', async () => {
  const { page, errors } = await openPage(browser, url('/#/health'));
  await page.getByRole('tab', { name: 'Table' }).click();
  await until('the same figures in the table and from the nodes', async () => {
    const lines = (await (await fetch(url('/dashboard/recording'))).text()).trim().split('\n').map((line) => JSON.parse(line));
    for (const [title, field] of [['Store', 'store_bytes'], ['Log files', 'log_bytes']] as const) {
      const row = page.getByRole('row').filter({ has: page.getByText(title, { exact: true }) });
      for (const [index, node] of ['n1', 'n2', 'n3'].entries()) {
        const told = lines.findLast((event) => event.k === 'metrics' && event.n === node)?.[field] as number;
        const seen = await row.getByRole('cell').nth(index + 1).textContent();
        if (!seen?.startsWith(say(told, 'bytes'))) return false;
      }
    }
    return true;
  });
  await page.getByRole('region', { name: 'What is wrong' }).getByText('Nothing is wrong').waitFor();
  await keep(page, 'health-table');
  expect(errors).toEqual([]);
});

test('a recording that was saved is opened again, and nothing of it is lost', async () => {
  const { page, errors } = await openPage(browser, url('/#/time'));
  await page.getByRole('list', { name: 'Events' }).waitFor();
  const save = async () => {
    const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Save', exact: true }).click()]);
    return { name: file.suggestedFilename(), mimeType: 'application/gzip', buffer: readFileSync(await file.path()) };
  };
  const saved = await save();
  expect(saved.name).toMatch(/^kvorum-.*\.jsonl\.gz$/);
  const leader = await until('a leader', leaderOf) as string;
  await page.getByLabel('A recording').setInputFiles(saved);
  await page.getByText('a recording of a cluster').waitFor();
  await page.getByRole('button', { name: 'To the end (N)' }).click();
  await until(`${leader} leading in the file`, async () => (await nodeText(page, leader))?.includes('leader'));
  await keep(page, 'saved-file');
  expect((await save()).buffer.equals(saved.buffer)).toBe(true);
  expect(errors).toEqual([]);
});

test('a recording that is cut off, newer or none at all is told in words, and the page goes on', async () => {
  const whole = readFileSync(join(import.meta.dirname, '../tests/fixtures/simulated.jsonl'), 'utf8');
  const { page, errors } = await openPage(browser, url('/#/time'));
  const open = async (name: string, text: string) => page.getByLabel('A recording').setInputFiles({
    name, mimeType: 'application/jsonl', buffer: Buffer.from(text),
  });
  const events = page.getByRole('list', { name: 'Events' });
  await events.waitFor();

  await open('cut.jsonl', whole.slice(0, whole.length / 2));
  await page.getByText('It ends in the middle of line').waitFor();
  await page.getByRole('button', { name: 'To the end (N)' }).click();
  await keep(page, 'cut-file');
  await until('a node of the file', async () => (await nodeText(page, 'n1'))?.includes('term'));

  await open('newer.jsonl', whole.replace('"version":1', '"version":7').replace('"k":"state"', '"k":"telepathy"'));
  await page.getByText('The file has format version 7; this page supports version 1').waitFor();
  await page.getByText('of an unknown kind').waitFor();
  await keep(page, 'newer-file');

  await open('picture.png', '\u0089PNG and more');
  await page.getByText('This is not a recording').waitFor();
  await open('empty.jsonl', '');
  await page.getByText('found nothing').waitFor();

  await page.getByRole('button', { name: 'Close the file' }).click();
  await until('the living cluster again', async () => (await nodeText(page, 'n1'))?.includes('term'));
  expect(errors).toEqual([]);
});

test('folders behind pages of plain keys are offered on the first page', async () => {
  const put = (key: string) => ({ request_put: { key: Buffer.from(`wide/${key}`).toString('base64') } });
  await post(url('/v3/kv/txn'), { success: [...Array.from({ length: 120 }, (_, index) => put(`a${index}`)), put('z/1'), put('z/2')] });
  const { page, errors } = await openPage(browser, url('/#/data/wide%2F'));
  const keys = page.getByRole('region', { name: 'Keys' });
  await keys.getByText('122 keys at revision').waitFor();
  await keys.getByRole('navigation', { name: 'Folders on later pages' }).getByRole('link', { name: 'z/' }).click();
  await keys.getByText(/^2 keys at revision/).waitFor();
  expect(errors).toEqual([]);
});

test('a hundred thousand keys under one prefix are counted and turned over like few', async () => {
  const base64 = (text: string) => Buffer.from(text).toString('base64');
  const putsOf = (first: number) => Array.from({ length: 100 }, (_, index) => ({
    request_put: { key: base64(`many/${`${first + index}`.padStart(5, '0')}`), value: base64('one of many') },
  }));
  for (let first = 0; first < 100_000; first += 1000) {
    await Promise.all(Array.from({ length: 10 }, (_, index) => post(url('/v3/kv/txn'), { success: putsOf(first + 100 * index) })));
  }
  const { page, errors } = await openPage(browser, url('/#/data/many%2F'));
  const keys = page.getByRole('region', { name: 'Keys' });
  await keys.getByText('100,000 keys at revision').waitFor();
  await keys.getByRole('button', { name: /^Group keys/ }).click();
  for (const [number, first] of [[1, '00000'], [2, '00050'], [3, '00100']] as const) {
    await keys.getByText(`Page ${number}`).waitFor();
    await keys.getByRole('listitem').first().getByText(first).waitFor();
    await keys.getByText('100,000 keys at revision').waitFor();
    expect(await keys.getByRole('listitem').count()).toBe(50);
    await keys.getByRole('button', { name: 'Next page' }).click();
  }
  const responseBytes = await page.evaluate(() => performance.getEntriesByType('resource')
    .filter(({ name }) => /v[13]\/kv/.test(name)).map((entry) => (entry as PerformanceResourceTiming).decodedBodySize));
  expect(responseBytes.length).toBeGreaterThan(3);
  expect(responseBytes.length).toBeLessThan(20);
  expect(Math.max(...responseBytes)).toBeLessThan(20_000);
  await keep(page, 'many-keys');
  expect(errors).toEqual([]);
});

test('when no node responds, health is unknown instead of good or zero', async () => {
  const { page } = await openPage(browser, url('/#/health'));
  const members = page.getByRole('table', { name: 'Members' });
  await members.getByRole('row', { name: /^n3 http.* entr.*iB$/ }).waitFor();
  for (const pid of cluster.pids) process.kill(pid, 'SIGKILL');
  await page.getByText('Disconnected from').waitFor();
  await until('no rates', async () => await page.locator('.card .sum').count() === 0);
  expect(await members.getByText('unreachable').count()).toBeGreaterThan(0);
  expect(await members.getByText(/^(leader|follower)$/).count()).toBe(0);
  expect(await page.getByText('Nothing is wrong').count()).toBe(0);
  await keep(page, 'health-unknown');
});
