import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { tours } from '../src/views/lab/tours/all';
import { answers } from '../tests/claims';
import { accessibilityViolations, keep, openBrowser, openPage, patience, post, startCluster, until, withTourText, type Cluster } from './page';
import { phone } from './phone';

// Every tour on a real cluster (without KVORUM_LONG, the first), with each step's result compared with what the nodes report themselves.

interface Status {
  id: string;
  leader: string | null;
  is_leader: boolean;
  up: boolean;
  term: number;
  commit_index: number;
  last_log_index: number;
  log_start_index: number;
  state_hash: string;
}

interface Seen {
  /** The step's result. */
  text: string;
  /** The nodes that it names, in order. */
  named: (Status | undefined)[];
  /** Its first number that is not part of a name. */
  number: number;
  /** Those whose Raft is running. */
  nodes: Status[];
  leader: Status | undefined;
}

let cluster: Cluster;
let browser: Browser;

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(5), openBrowser()]);
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  await post(url('/lab/heal'));
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

const url = (path: string) => `${cluster.urls[0]}${path}`;
const json = async <T>(address: string) => await (await fetch(address, { headers: { Accept: 'application/json' }, signal: AbortSignal.timeout(2000) })).json() as T;
const lab = () => json<{ nodes: { name: string; url: string }[]; faults: unknown[] }>(url('/lab/status'));
const members = async () => (await json<{ members: unknown[] }>(url('/v1/members'))).members.length;
const voters = async () => (await json<{ members: { kind: string }[] }>(url('/v1/members'))).members.filter((one) => one.kind === 'voter').length;
const stored = async ({ leader }: Seen, key: string) =>
  (await fetch(`${(await lab()).nodes.find((node) => node.name === leader?.id)?.url}/v1/kv/${encodeURIComponent(key)}`)).text();

async function see(text: string): Promise<Seen> {
  const all = await Promise.all((await lab()).nodes.map((node) => json<{ status: Status }>(node.url).then((body) => body.status).catch(() => null)));
  const nodes = all.flatMap((node) => node?.up ? [node] : []);
  return {
    text, nodes, leader: nodes.filter((node) => node.is_leader).sort((a, b) => b.term - a.term)[0],
    named: (text.match(/\bn\d+\b/g) ?? []).map((name) => nodes.find((node) => node.id === name)),
    number: Number(/\b\d[\d,]*/.exec(text)?.[0].replaceAll(',', '')),
  };
}

type Claim = (seen: Seen) => boolean | Promise<boolean>;

const namesLeader: Claim = ({ named, leader }) => leader !== undefined && named[0] === leader;
const namesLeaderAndTerm: Claim = (seen) => namesLeader(seen) && seen.number === seen.leader?.term;
const allFollow = ({ nodes, leader }: Seen) => nodes.length === 5 && nodes.every((node) => node.leader === leader?.id);
const committedOn = ({ nodes, leader }: Seen) => nodes.filter((node) => node.commit_index === leader?.last_log_index).length;
const holds = async (seen: Seen, value: string) => await stored(seen, 'tour/colour') === value;

const claims: Record<string, Claim[]> = {
  election: [
    namesLeaderAndTerm,
    (seen) => namesLeaderAndTerm(seen) && allFollow(seen),
    namesLeaderAndTerm,
    (seen) => namesLeader(seen) && allFollow(seen),
  ],
  replication: [
    (seen) => committedOn(seen) === 5 && holds(seen, 'teal'),
    (seen) => seen.named[0] === undefined && committedOn(seen) === 4 && holds(seen, 'plum'),
    (seen) => committedOn(seen) === 5,
    (seen) => seen.text.includes('plum') && holds(seen, 'plum'),
  ],
  'leader-crash': [
    async (seen) => Number(await stored(seen, 'lab/writer/n1')) >= seen.number,
    (seen) => namesLeader(seen) && seen.nodes.length === 4,
    async (seen) => seen.text.includes('Nothing is missing') && Number(await stored(seen, 'lab/writer/n1')) >= seen.number,
    (seen) => seen.named[1] === seen.leader && allFollow(seen),
  ],
  'minority-partition': [
    (seen) => namesLeader(seen) && seen.named[1]?.is_leader === false && seen.named[1].last_log_index > seen.named[1].commit_index,
    (seen) => committedOn(seen) === 3 && holds(seen, 'teal'),
    (seen) => seen.named[0]?.leader === null && holds(seen, 'teal'),
    (seen) => namesLeader(seen) && committedOn(seen) === 5 && seen.text.includes('replaced plum'),
    (seen) => seen.text.includes('teal') && holds(seen, 'teal'),
  ],
  'split-vote': [
    ({ leader, named: [one, other], number }) => leader === undefined && one?.term === number && other?.term === number,
    namesLeaderAndTerm,
    (seen) => namesLeaderAndTerm(seen) && allFollow(seen),
  ],
  snapshot: [
    ({ nodes, leader, number }) => nodes.length === 4 && leader?.last_log_index === number,
    (seen) => namesLeader(seen) && (seen.leader?.log_start_index ?? 0) + 1 >= seen.number,
    (seen) => committedOn(seen) === 5 && (seen.named[0]?.log_start_index ?? 0) >= seen.number,
  ],
  membership: [
    ({ named, leader }) => leader !== undefined && named[0]?.leader === leader.id,
    async ({ number }) => number === 6 && await voters() === 6,
    async (seen) => seen.number === 5 && await voters() === 5 && allFollow(seen),
  ],
};

/** What the picture must show while a step's result is on the screen. */
const drawn: Record<string, [selector: string, count: number][]> = {
  'replication-1': [['.trouble text:text-is("500 ms")', 4]],
  'minority-partition-4': [['.entry del:text-is("plum")', 2]],
  'split-vote-1': [['.node.candidate', 2]],
  'membership-1': [['[data-node]:not(.away)', 6]],
  'membership-2': [['.entry b:text-is("6 voters")', 6]],
  'membership-3': [['[data-node]', 5]],
};

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

async function runStep(page: Page, tour: typeof tours[number], at: number): Promise<string> {
  const step = tour.steps[at];
  await page.getByRole('heading', { name: step?.title }).waitFor();
  if (step?.button) await page.locator('.tour .page .button.main').click();
  return await page.locator('.tour .result').textContent().catch(withTourText(page)) ?? '';
}

async function keepAll(page: Page, name: string): Promise<void> {
  for (const [device, size] of [['phone', phone], ['desktop', { width: 1280, height: 800 }]] as const) {
    await page.setViewportSize(size);
    await (device === 'phone' ? page.locator('.tour .result').scrollIntoViewIfNeeded() : page.evaluate(() => window.scrollTo(0, 0)));
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.emulateMedia({ colorScheme });
      await keep(page, `tour-${device}-${colorScheme}-${name}`);
    }
  }
}

const isLong = Boolean(process.env.KVORUM_LONG);

test.each(isLong ? tours : tours.slice(0, 1))('each step of $id says what the nodes say, also after going back', async (tour) => {
  const { page, errors } = await openPage(browser, url(`/#/lab/tour/${tour.id}/1`));
  const outcomes: boolean[] = [];
  let previous = '';
  for (const [at, step] of tour.steps.entries()) {
    const text = await runStep(page, tour, at);
    await until(`nodes that confirm “${text}”`, async () => claims[tour.id]?.[at]?.(await see(text)));
    for (const [selector, count] of drawn[`${tour.id}-${at + 1}`] ?? []) expect(await page.locator(selector).count(), selector).toBe(count);
    if (step.predict) outcomes.push(await page.locator('.predict .outcome').textContent() === 'Yes.');
    await keepAll(page, `${tour.id}-${at + 1}`);
    if (at === 1) {
      await button(page, 'Back').click();
      await page.getByText(previous).waitFor();
      await button(page, 'Next').click();
      await page.getByText(text).waitFor();
      expect(await accessibilityViolations(page)).toEqual([]);
    }
    previous = text;
    await button(page, at === tour.steps.length - 1 ? 'Finish' : 'Next').click();
  }
  expect(outcomes).toEqual(answers[tour.id]);
  await page.getByRole('heading', { name: 'Summary' }).waitFor();
  await button(page, 'Close').click();
  await until('no faults', async () => (await lab()).faults.length === 0);
  await until('the end of what the tour wrote', async () => {
    const responses = await Promise.all(['tour%2Fcolour', 'lab%2Fwriter%2Fn1', 'lab%2Ffill%2F0'].map((key) => fetch(url(`/v1/kv/${key}`))));
    return responses.every((response) => response.status === 404);
  });
  await until('equal replicas on all nodes', async () => {
    const { nodes } = await see('');
    return nodes.length === 5 && new Set(nodes.map((node) => node.state_hash)).size === 1;
  });
  // A write in flight when its leader dies or is cut off gets a 503, which the browser logs.
  const losesWrites = tour.id === 'leader-crash' || tour.id === 'minority-partition';
  expect(errors.filter((error) => !losesWrites || !error.includes('status of 503'))).toEqual([]);
});

test('the partition tour tries again when its write arrives after the leader has stepped down', async () => {
  const tour = tours.find((one) => one.id === 'minority-partition') as typeof tours[number];
  const { page } = await openPage(browser, url(`/#/lab/tour/${tour.id}/1`));
  let writes = 0;
  await page.route(() => true, async (route) => {
    if (route.request().postData()?.includes('plum') && ++writes === 1) await page.getByText('lost a race').waitFor();
    await route.continue();
  });
  expect(await runStep(page, tour, 0)).toContain('stepped down');
  expect(writes).toBeGreaterThan(1);
});

/** A step, from 0, before which the tour has an active fault. The membership tour injects none. */
const faulty: Record<string, number> = { election: 3, replication: 2, 'leader-crash': 3, 'minority-partition': 3, 'split-vote': 2, snapshot: 2 };

test.each(isLong ? tours : [])('$id can be finished after a reload and a heal in the middle', async (tour) => {
  const middle = faulty[tour.id] ?? tour.steps.length - 1;
  const { page } = await openPage(browser, url(`/#/lab/tour/${tour.id}/${middle + 1}`));
  const arrive = () => page.getByRole('heading', { name: tour.steps[middle]?.title }).waitFor({ timeout: 2 * patience }).catch(withTourText(page));
  await arrive();
  await page.reload();
  await arrive();
  if (tour.id in faulty) {
    await page.getByRole('button', { name: 'Heal all' }).click();
    await button(page, 'Replay the tour up to this step').click();
    await arrive();
  }
  for (let at = middle; at < tour.steps.length; at++) {
    await runStep(page, tour, at);
    await button(page, at === tour.steps.length - 1 ? 'Finish' : 'Next').click();
  }
  await page.getByRole('heading', { name: 'Summary' }).waitFor();
  await button(page, 'Close').click();
  await until('the original members', async () => await members() === 5);
});

test.each(isLong ? ['a reload', 'leaving'] : [])('%s while a node is still joining does not leave it behind', async (exit) => {
  const { page } = await openPage(browser, url('/#/lab/tour/membership/1'));
  await button(page, 'Start a node that joins').click();
  await page.waitForFunction(() => sessionStorage.length > 0);
  await (exit === 'leaving' ? page.keyboard.press('Escape') : page.reload());
  await page.waitForFunction(() => sessionStorage.length === 0);
  expect(await members()).toBe(5);
});
