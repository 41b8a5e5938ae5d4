import { spawn, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { chromium, type Browser, type Page } from 'playwright-core';

/** A busy machine is no failure: this long for what should take a moment. */
export const patience = 60_000;

/** Where pictures of what was seen are kept; git ignores it. */
export const shots = join(import.meta.dirname, 'shots');

export interface Cluster {
  /** Client URLs, n1 first. */
  urls: string[];
  /** Their processes, in the same order. */
  pids: number[];
  stop(): Promise<void>;
}

/** The program to test: KVORUM_PROGRAM, else the Debug build of this checkout. */
export function program(): string {
  const built = join(import.meta.dirname, '../../src/Kvorum.Cli/bin/Debug/net11.0/kvorum');
  const path = process.env.KVORUM_PROGRAM ?? built;
  if (!existsSync(path)) throw new Error(`Expected the program at ${path}. Build it: dotnet build src/Kvorum.Cli`);
  return path;
}

/** A real cluster in a directory of its own, with a lab unless told otherwise. */
export async function startCluster(nodes: number, hasLab = true, settings: Record<string, string> = {}): Promise<Cluster> {
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-browser-'));
  const port = await freePorts(2 * nodes * 5);
  const child = spawn(
    program(),
    ['up', ...(hasLab ? ['--lab'] : []), '--nodes', `${nodes}`, '--port', `${port}`, '--data-dir', directory, '--output', 'json'],
    { stdio: ['ignore', 'pipe', 'pipe'], env: { ...process.env, ...settings } });
  const stop = async () => {
    await end(child);
    rmSync(directory, { recursive: true, force: true });
  };
  try {
    const report = JSON.parse(await firstDocument(child)) as { nodes: { client_url: string; pid: number }[] };
    return { urls: report.nodes.map((node) => node.client_url), pids: report.nodes.map((node) => node.pid), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Chromium on the path, or where KVORUM_CHROMIUM says. */
export async function openBrowser(): Promise<Browser> {
  const paths = (process.env.PATH ?? '').split(delimiter);
  const found = paths.flatMap((path) => [join(path, 'chromium'), join(path, 'google-chrome')]).find((path) => existsSync(path));
  const executablePath = process.env.KVORUM_CHROMIUM ?? found;
  if (!executablePath) throw new Error('Expected chromium on the path, or its place in KVORUM_CHROMIUM.');
  // Chromium does not start its sandbox for root.
  return chromium.launch({ executablePath, chromiumSandbox: process.getuid?.() !== 0, timeout: 3 * patience });
}

/** A page whose errors are collected: no test of ours expects one that it did not cause. */
export async function openPage(
  browser: Browser, url: string, options: { width?: number; height?: number; colorScheme?: 'light' | 'dark'; isPhone?: boolean } = {},
): Promise<{ page: Page; errors: string[] }> {
  const { width = 1280, height = 800, colorScheme = 'light', isPhone = false } = options;
  const page = await browser.newPage({ viewport: { width, height }, colorScheme, isMobile: isPhone, hasTouch: isPhone });
  page.setDefaultTimeout(patience);
  page.setDefaultNavigationTimeout(patience);
  const errors: string[] = [];
  page.on('console', (message) => { if (message.type() === 'error') errors.push(message.text()); });
  page.on('pageerror', (error) => errors.push(error.message));
  page.on('dialog', (dialog) => { errors.push(`a dialog: ${dialog.message()}`); void dialog.dismiss(); });
  await page.goto(url);
  return { page, errors };
}

/** For each view, what it shows only once its data has arrived. Usage needs a key under shop/. */
export const loaded = {
  Cluster: '.cluster [data-node].leader',
  Lab: '.lab [data-node].leader',
  Time: '.time [data-node].leader',
  Data: '.rows li',
  Health: '.chart canvas',
  'On call': '.on-call [role=status]',
  Users: '.users :text("No roles.")',
  Usage: '.usage:has(a:has-text("shop/")):not(:has-text("Loading…"))',
  Learn: '.tours',
};

/** Adds what the tour shows to the error of a wait. */
export function withTourText(page: Page): (cause: unknown) => Promise<never> {
  return async (cause) => { throw new Error(`The tour shows: ${await page.locator('.tour .page').allInnerTexts()}`, { cause }); };
}

export async function keep(page: Page, name: string): Promise<void> {
  mkdirSync(shots, { recursive: true });
  await page.locator('.stage.moving').waitFor({ state: 'detached' });
  await page.screenshot({ path: join(shots, `${name}.png`), animations: 'disabled' });
}

/** What axe-core finds on the page. */
export async function accessibilityViolations(page: Page): Promise<string[]> {
  if (!await page.evaluate(() => 'axe' in window)) {
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
  }
  return page.evaluate(async () => {
    for (const animation of document.getAnimations()) if (animation instanceof CSSTransition) animation.finish();
    const { axe } = window as unknown as { axe: { run(options: object): Promise<{ violations: { id: string; nodes: { html: string }[] }[] }> } };
    return (await axe.run({ preload: false })).violations.map((one) => `${one.id}: ${one.nodes[0]?.html}`);
  });
}

/** What the browser must lay out: all text and elements, but for small blocks that it lays out only in sight. */
export function layoutSize(page: Page): Promise<{ characters: number; elements: number }> {
  return page.evaluate(() => {
    const charactersIn = (node: Node): number => {
      if (!(node instanceof Element)) return node.textContent?.length ?? 0;
      if (getComputedStyle(node).contentVisibility === 'auto' && node.textContent.length <= 20_000) return 0;
      return [...node.childNodes].reduce((sum, child) => sum + charactersIn(child), 0);
    };
    return { characters: charactersIn(document.body), elements: document.body.querySelectorAll('*').length };
  });
}

/** Sends JSON and gets some; a refusal ends the test. */
export async function post(url: string, body: object = {}): Promise<Record<string, unknown>> {
  const answer = await fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${url}: ${answer.status} ${await answer.text()}`);
  return await answer.json() as Record<string, unknown>;
}

/** Writes a key exactly once, however many attempts that takes. */
export async function putKey(node: string, key: string, body: string | Buffer<ArrayBuffer>, headers: Record<string, string> = {}): Promise<void> {
  const request = { method: 'PUT', body, headers: { ...headers, 'Idempotency-Key': randomUUID() } };
  await until(`a write of ${key.slice(0, 80)}`, async () => (await fetch(`${node}/v1/kv/${encodeURIComponent(key)}`, request)).ok);
}

/** Asks until the answer is the expected one. */
export async function until<T>(what: string, ask: () => Promise<T | undefined | null | false>): Promise<T> {
  const end = performance.now() + patience;
  for (;;) {
    const answer = await ask().catch(() => null);
    if (answer) return answer;
    if (performance.now() > end) throw new Error(`Expected within ${patience / 1000} s: ${what}.`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

export async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), patience);
  await ended;
  clearTimeout(timer);
}

/** `up` prints one document when the cluster serves, and goes on. */
function firstDocument(child: ChildProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    let out = '';
    let log = '';
    child.stderr?.on('data', (bytes: Buffer) => { log = (log + bytes).slice(-4000); });
    child.stdout?.on('data', (bytes: Buffer) => {
      out += bytes;
      if (out.includes('\n}')) resolve(out.slice(0, out.indexOf('\n}') + 2));
    });
    child.once('exit', (code) => reject(new Error(`'kvorum up' ended with ${code}: ${log}`)));
  });
}

/** The first of so many ports in a row that nobody uses. */
export async function freePorts(count: number): Promise<number> {
  for (let first = 23_000 + Math.floor(Math.random() * 700); first < 32_000; first += count) {
    const free = await Promise.all(Array.from({ length: count }, (_, index) => isFree(first + index)));
    if (free.every(Boolean)) return first;
  }
  throw new Error(`Expected ${count} free ports in a row below 32000, found none.`);
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

/** Sends the page's first matching request to the node, and holds the response back. Resolves to a function that delivers it. */
export async function holdResponse(page: Page, url: string | RegExp, send: () => Promise<unknown>): Promise<() => Promise<void>> {
  let deliver: (() => Promise<void>) | undefined;
  await page.route(url, async (route) => {
    const response = await route.fetch();
    deliver = () => route.fulfill({ response });
  }, { times: 1 });
  await send();
  return until(`a request to ${String(url)}`, async () => deliver);
}
