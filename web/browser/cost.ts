import { readFileSync } from 'node:fs';
import { Agent, get, request } from 'node:http';
import type { Browser, CDPSession } from 'playwright-core';
import { test } from 'vitest';
import { largeValues, useLargeValue } from './large';
import { openBrowser, openPage, post, putKey, startCluster, until } from './page';

// What an open page costs, in percent of one core, while a cluster of KVORUM_NODES (5) takes KVORUM_WRITES (1000) writes a second:
// `npm run cost`.
const nodes = Number(process.env.KVORUM_NODES ?? 5);
const writes = Number(process.env.KVORUM_WRITES ?? 1000);
const spanMs = 1000 * Number(process.env.KVORUM_SECONDS ?? 15);
const warmUpMs = 5000;
const rounds = Number(process.env.KVORUM_ROUNDS ?? 7);
/** The numbers of open pages that are compared with none. */
const pageCounts = (process.env.KVORUM_PAGES ?? '1,10').split(',').map(Number);
/** A JIT-compiled program needs 20 s. */
const compileMs = 1000 * Number(process.env.KVORUM_WARMUP ?? 20);

interface Usage { at: number; script: number; page: number; all: number; heap: number }

async function usageOf(page: CDPSession, browser: CDPSession): Promise<Usage> {
  const { metrics } = await page.send('Performance.getMetrics');
  const { processInfo } = await browser.send('SystemInfo.getProcessInfo');
  const of = (name: string) => metrics.find((one) => one.name === name)?.value ?? 0;
  return {
    at: performance.now() / 1000, script: of('ScriptDuration'), page: of('TaskDuration'), heap: of('JSHeapUsedSize') / 2 ** 20,
    all: processInfo.reduce((sum, one) => sum + one.cpuTime, 0),
  };
}

async function measure(browser: Browser, url: string): Promise<string> {
  const { page } = await openPage(browser, url);
  const session = await page.context().newCDPSession(page);
  const whole = await browser.newBrowserCDPSession();
  await session.send('Performance.enable', { timeDomain: 'threadTicks' });
  await page.waitForTimeout(warmUpMs);
  const before = await usageOf(session, whole);
  await page.waitForTimeout(spanMs);
  const after = await usageOf(session, whole);
  await page.context().close();
  const share = (name: 'script' | 'page' | 'all') => `${((100 * (after[name] - before[name])) / (after.at - before.at)).toFixed(1)} %`.padStart(8);
  return `${share('page')} ${share('script')} ${share('all')} ${`${after.heap.toFixed(0)} MiB`.padStart(8)}`;
}

/** So many writes of 256 bytes a second, until it is told to stop. */
function write(url: string): { stop(): number } {
  const agent = new Agent({ keepAlive: true, maxSockets: 32 });
  const value = 'x'.repeat(256);
  const begin = performance.now();
  let sent = 0;
  let done = 0;
  const timer = setInterval(() => {
    const due = Math.min(((performance.now() - begin) * writes) / 1000, done + 1000);
    for (; sent < due; sent++) {
      const put = request(`${url}/v1/kv/cost%2F${sent % 1000}`, { method: 'PUT', agent, headers: { 'Content-Length': value.length } }, (answer) => {
        done++;
        answer.resume();
      });
      put.on('error', () => { done++; });
      put.end(value);
    }
  }, 10);
  return {
    stop: () => {
      clearInterval(timer);
      agent.destroy();
      return (1000 * done) / (performance.now() - begin);
    },
  };
}

/** Opens so many streams as pages do, without a browser that takes the processor from the nodes. Returns how to close them. */
function listen(url: string, pages: number): () => void {
  const streams = Array.from({ length: pages }, () => get(`${url}/dashboard/stream`, { agent: false }, (answer) => {
    answer.resume();
    answer.on('error', () => {});
  }));
  for (const stream of streams) stream.on('error', () => {});
  return () => { for (const stream of streams) stream.destroy(); };
}

/** Seconds of processor time that a process has taken; the kernel tells hundredths. */
function timeOf(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? [];
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

const median = (values: number[]) => [...values].sort((a, b) => a - b)[values.length >> 1] as number;
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

test('what open pages cost the node that serves them, and the others', async () => {
  const cluster = await startCluster(nodes);
  const load = write(cluster.urls.at(-1) as string);
  const counts = [0, ...pageCounts];
  const shares = counts.map(() => ({ own: [] as number[], others: [] as number[] }));
  try {
    await pause(compileMs);
    // By turns, so that whatever else the machine does meets all of them.
    for (let round = 0; round < rounds; round++) {
      for (const [index, count] of counts.entries()) {
        const close = listen(cluster.urls[0] as string, count);
        await pause(warmUpMs / 2);
        const [before, start] = [cluster.pids.map(timeOf), performance.now()];
        await pause(spanMs);
        const passed = (performance.now() - start) / 1000;
        const [own = 0, ...others] = cluster.pids.map((pid, node) => (100 * (timeOf(pid) - (before[node] as number))) / passed);
        shares[index]?.own.push(own);
        shares[index]?.others.push(others.reduce((sum, one) => sum + one, 0) / others.length);
        close();
      }
    }
    const [without] = shares;
    const lines = counts.map((count, index) => [count, ...(['own', 'others'] as const).flatMap((whose) => {
      const [shown = [], base = []] = [shares[index]?.[whose], without?.[whose]];
      return [median(shown).toFixed(1), median(shown.map((share, round) => share - (base[round] as number))).toFixed(1)];
    })].map((cell) => `${cell}`.padStart(8)).join(''));
    console.log(`${nodes} nodes, ${load.stop().toFixed(0)} writes/s; medians of ${rounds} rounds, and of what was more than without a page\n`
      + `   pages  serving    more  others    more\n${lines.join('\n')}`);
  } finally {
    load.stop();
    await cluster.stop();
  }
}, 1_800_000);

// By the browser's own figures; "all" is every process of it, and here it draws without a graphics card.
test('what each view costs the browser', async () => {
  const [cluster, browser] = await Promise.all([startCluster(nodes), openBrowser()]);
  const [first, last] = [cluster.urls[0] as string, cluster.urls.at(-1) as string];
  const load = write(last);
  const lines: string[] = [];
  try {
    for (const view of ['cluster', 'lab', 'time', 'data', 'health']) lines.push(`${view.padEnd(8)} ${await measure(browser, `${first}/#/${view}`)}`);
  } finally {
    console.log(`${nodes} nodes, ${load.stop().toFixed(0)} writes/s\nview         page   script      all     heap\n${lines.join('\n')}`);
    await browser.close();
    await cluster.stop();
  }
});

test.each(largeValues)('what a value of 1.5 MiB costs the browser: %s', async (name, valueOf) => {
  const [cluster, browser] = await Promise.all([startCluster(1), openBrowser()]);
  try {
    for (const version of [1, 2]) await putKey(cluster.urls[0] as string, 'large', valueOf(version));
    const { page } = await openPage(browser, `${cluster.urls[0]}/#/data`);
    const [session, whole] = [await page.context().newCDPSession(page), await browser.newBrowserCDPSession()];
    await session.send('Performance.enable', { timeDomain: 'threadTicks' });
    const before = await usageOf(session, whole);
    await page.getByRole('link', { name: /^large/ }).click();
    await useLargeValue(page.locator('.key-panel'), valueOf(3));
    console.log(`${name}: ${((await usageOf(session, whole)).page - before.page).toFixed(1)} s of the page's CPU time`);
  } finally {
    await browser.close();
    await cluster.stop();
  }
});

// The page's node is the leader, which is the worst case: an invalid token is rejected only after the election.
test.each([
  ['SIGKILL', 'valid'], ['SIGSTOP', 'valid'], ['SIGKILL', 'expired'], ['SIGSTOP', 'expired'],
] as const)('failover after %s, with a token that is %s', async (signal, token) => {
  const [cluster, browser] = await Promise.all([startCluster(3), openBrowser()]);
  const [url, pid] = [cluster.urls[0] as string, cluster.pids[0] as number];
  try {
    await until('n1 as leader', () => post(`${url}/v1/leader`, { to: 'n1' }));
    await until('the root user', () => post(`${url}/v3/auth/user/add`, { name: 'root', password: 'secret' }));
    await post(`${url}/v3/auth/user/grant`, { user: 'root', role: 'root' });
    await post(`${url}/v3/auth/enable`);
    const { page } = await openPage(browser, url);
    await page.getByLabel('User name').fill('root');
    await page.getByLabel('Password').fill('secret');
    await page.getByRole('button', { name: 'Log in' }).click();
    await page.getByText('Writes are available').waitFor();
    if (token === 'expired') {
      // The page must not learn of the logout from its own node.
      const authorization = await page.evaluate(() => Object.values(sessionStorage).join());
      await page.route(`${url}/**`, (route) => route.request().url().endsWith('/cluster') ? route.continue() : route.abort());
      await fetch(`${url}/v1/auth/logout`, { method: 'POST', headers: { authorization } });
    }
    const start = performance.now();
    process.kill(pid, signal);
    await page.waitForFunction(() => /^(?!Connecting).*Connected through/.test(document.querySelector('.verdict')?.textContent ?? ''));
    console.log(`${signal}, ${token} token: events from another member after ${(performance.now() - start).toFixed(0)} ms`);
  } finally {
    if (signal === 'SIGSTOP') process.kill(pid, 'SIGCONT');
    await browser.close();
    await cluster.stop();
  }
});
