import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { accessibilityViolations, end, freePorts, keep, loaded, openBrowser, openPage, post, program, until } from './page';
import { outOfReach, phone } from './phone';

// Pages that are opened after a failure. As under Compose, each node first advertises a URL that the browser cannot use.

const names = ['node1', 'node2', 'storage-frankfurt-3'];
const directory = mkdtempSync(join(tmpdir(), 'kvorum-late-'));
const nodes: ChildProcess[] = [];
let port: number;
let browser: Browser;

const url = (node: number, offset = 0) => `http://127.0.0.1:${port + 3 * node + offset}`;
const ready = (node: number) => until(`${names[node]} to be ready`, async () => (await fetch(`${url(node)}/readyz`)).ok);
const lead = (node: number) => until(`${names[node]} as leader`, () => post(`${url(node)}/v1/leader`, { to: names[node] }));
const noticed = (text: string) => until(text, async () => (await (await fetch(`${url(1)}/dashboard/history`)).text()).includes(text));
const lastSeen = async (page: Page) => Date.parse(await page.locator('.outages time').first().getAttribute('datetime') ?? '');

function start(node: number): Promise<boolean> {
  nodes[node] = spawn(program(), [
    'serve', '--name', `${names[node]}`, '--data-dir', join(directory, `${node}`), '--election-timeout', '1000',
    '--listen-client-urls', url(node), '--advertise-client-urls', `http://inside${node}.localhost:${port + 3 * node + 2},${url(node)}`,
    '--listen-peer-urls', url(node, 1), '--initial-advertise-peer-urls', url(node, 1),
    '--initial-cluster', names.map((name, index) => `${name}=${url(index, 1)}`).join(),
    ...(node === 0 ? ['--auto-compaction-retention', '1h'] : []), // The difference causes standing advice.
  ], { stdio: 'ignore' });
  return ready(node);
}

async function kill(node: number): Promise<void> {
  nodes[node]?.kill('SIGKILL');
  await once(nodes[node] as ChildProcess, 'exit');
}

beforeAll(async () => {
  port = await freePorts(9);
  [browser] = await Promise.all([openBrowser(), ...names.map((_, node) => start(node))]);
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  await Promise.all(nodes.map((child, node) => child.signalCode ? start(node) : child.kill('SIGCONT') && ready(node)));
});

afterAll(async () => {
  await browser?.close();
  await Promise.all(nodes.map(end));
  rmSync(directory, { recursive: true, force: true });
});

test('a late page shows when the leader died and who took over, and charts keep their colours', async () => {
  await lead(0);
  await Promise.all([ready(1), ready(2)]);
  await kill(0);
  await noticed('lost contact with node1, the leader');
  await ready(1);
  const opened = Date.now();
  const { page, errors } = await openPage(browser, 'about:blank');
  // The stream starts half a minute back. Hiding its notes, but not the history's, makes the page much later.
  await page.addInitScript(() => {
    const { parse } = JSON;
    const read = window.fetch;
    window.fetch = async (...request) => {
      const response = await read(...request);
      return response.url.endsWith('/history') ? new Response((await response.text()).replaceAll('"k":', '"k": ')) : response;
    };
    JSON.parse = (text) => text.includes('"k":"note"') ? null : parse(text) as unknown;
  });
  await page.goto(url(1));
  await page.getByText(/node1 was last seen at .*, as the leader of term \d+\. \S+ won the election of term/).waitFor();
  expect(await lastSeen(page)).toBeLessThan(opened);
  await page.getByRole('list', { name: 'Recent events' }).getByText('lost contact with node1, the leader').last().waitFor();
  await keep(page, 'late');
  expect(await accessibilityViolations(page)).toEqual([]);
  const widthOf = async (part: string) => (await page.locator(`[data-node="node2"] ${part}`).boundingBox())?.width ?? NaN;
  expect(await widthOf('.name')).toBeLessThan(await widthOf('.body') - 8);
  await page.setViewportSize(phone);
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.getByRole('link', { name: 'Health' }).click();
  await page.getByRole('button', { name: /^node2/ }).locator('.swatch.node-1').waitFor();
  await page.goBack();
  await page.locator('.outages').waitFor();
  await keep(page, 'phone-late');
  expect(await outOfReach(page)).toEqual([]);
  expect(errors).toEqual([]);
});

test('a follower dates the freezing of another follower', async () => {
  await lead(0);
  await Promise.all([ready(1), ready(2)]);
  nodes[2]?.kill('SIGSTOP');
  await noticed(`lost contact with ${names[2]}: it does not respond`);
  const opened = Date.now();
  const { page } = await openPage(browser, url(1));
  await page.getByRole('list', { name: 'Recent events' }).getByText('has been unreachable since').waitFor();
  expect(await lastSeen(page)).toBeLessThan(opened);
});

test('a small phone reaches every view through two groups, and advice is no warning', async () => {
  const { page } = await openPage(browser, `${url(0)}/#/health`, { width: 320, height: 640, isPhone: true });
  await page.locator('.finding.advice', { hasText: 'No retention is set' }).waitFor();
  const tabs = page.getByRole('navigation', { name: 'Views', exact: true }).getByRole('link');
  const running = await tabs.allTextContents();
  for (const tab of await tabs.all()) expect((await tab.boundingBox())?.width).toBeGreaterThan(38);
  await keep(page, 'phone-advice');
  expect(await outOfReach(page)).toEqual([]);
  await page.getByRole('link', { name: 'Learn' }).click();
  await page.locator(loaded.Learn).first().waitFor();
  expect([...running, ...await tabs.allTextContents()].sort()).toEqual(Object.keys(loaded).sort());
});

test('the page links and fails over to URLs that work, and calls no node dead when it reaches none', async () => {
  const { page } = await openPage(browser, url(0));
  await page.getByText('Writes are available').waitFor();
  await page.locator('[data-node="node2"] .name').click();
  await page.locator(`.inspector a[href="${url(1)}"]`).waitFor();
  await page.route((target) => target.origin !== url(0), (route) => route.abort()); // A single forwarded port.
  await kill(0);
  await page.getByText(/Disconnected from node1 .* unknown/).waitFor();
  await until('two unknown nodes', async () => await page.locator('[data-node].unknown').count() === 2);
  await keep(page, 'disconnected');

  await page.unrouteAll();
  await page.getByText('Connected through').waitFor();
  await page.getByText('Writes are available, but node1 is down').waitFor();
});
