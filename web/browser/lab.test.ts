import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { holdResponse, keep, openBrowser, openPage, post, startCluster, until, type Cluster } from './page';

// The lab by hand, and what an open page says while its cluster is in trouble.

let cluster: Cluster;
let browser: Browser;

beforeAll(async () => {
  [cluster, browser] = await Promise.all([startCluster(5), openBrowser()]);
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  await lab('heal');
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
});

const url = (path: string, node = 0) => `${cluster.urls[node]}${path}`;
const nodeText = (page: Page, name: string) => page.locator(`[data-node="${name}"]`).first().textContent();

const lab = (path: string, body?: object) => post(url(`/lab/${path}`), body);
const labStatus = async () => await (await fetch(url('/lab/status'))).json() as
  { nodes: { name: string; up: boolean }[]; faults: { groups?: string[][] }[] };
const groups = async () => (await labStatus()).faults
  .flatMap((fault) => fault.groups ? [fault.groups.map((group) => group.join(' ')).sort().join(' | ')] : []);

async function drag(page: Page, name: string, to: string): Promise<void> {
  const middle = async (selector: string) => {
    const box = await page.locator(selector).first().boundingBox();
    if (!box) throw new Error(`Expected to see ${selector}.`);
    return [box.x + box.width / 2, box.y + box.height / 2] as const;
  };
  await page.locator('.stage:not(.moving)').waitFor();
  await page.mouse.move(...await middle(`[data-node="${name}"] .body`));
  await page.mouse.down();
  await page.mouse.move(...await middle(to), { steps: 5 });
  await page.mouse.up();
}

test('nodes are dragged apart; u takes back the last step, h heals', async () => {
  const { page, errors } = await openPage(browser, url('/#/lab'));
  const faults = page.getByRole('region', { name: 'Faults' });
  await until('n5 in the picture', async () => (await nodeText(page, 'n5'))?.includes('term'));
  await drag(page, 'n5', '.island.free rect');
  await faults.getByText('Faults (1)').waitFor();
  await until('n5 alone', async () => (await groups()).join() === 'n1 n2 n3 n4 | n5');
  await page.getByText('No majority 1 of 5').waitFor();
  await drag(page, 'n4', '[data-node="n5"] .body');
  await until('n4 beside it', async () => (await groups()).join() === 'n1 n2 n3 | n4 n5');
  await page.getByText('No majority 2 of 5').waitFor();
  await keep(page, 'lab-dragged');

  await page.keyboard.press('u');
  await until('n5 alone again', async () => (await groups()).join() === 'n1 n2 n3 n4 | n5');
  await page.getByText('No majority 1 of 5').waitFor();
  await page.keyboard.press('u');
  await faults.getByText('No injected faults').waitFor();
  expect(await groups()).toEqual([]);

  await page.getByText('No majority').waitFor({ state: 'detached' });
  await drag(page, 'n2', '.island.free rect');
  await faults.getByText('Faults (1)').waitFor();
  await page.keyboard.press('h');
  await faults.getByText('No injected faults').waitFor();
  expect(await groups()).toEqual([]);
  expect(errors).toEqual([]);
});

test('a chosen node is asked, and its answer is shown with the way it took', async () => {
  const { page, errors } = await openPage(browser, url('/#/lab/ask'));
  const panel = page.getByRole('tabpanel', { name: 'Ask' });
  const newest = panel.getByRole('list', { name: 'Responses' }).getByRole('listitem').first();
  const ask = async (method: string, node: string, key: string, value?: string) => {
    await panel.getByRole('button', { name: method, exact: true }).click();
    await panel.getByRole('button', { name: node, exact: true }).click();
    await panel.getByLabel('Key').fill(key);
    if (value !== undefined) await panel.getByLabel('Value').fill(value);
    await panel.getByRole('button', { name: `${method} on ${node}` }).click();
  };
  await ask('Put', 'n3', 'tree', 'oak');
  await newest.getByText('tree is now oak').waitFor();
  await ask('Get', 'n5', 'tree');
  await newest.getByText('tree is oak').waitFor();
  await newest.getByText('n5 ·').waitFor();
  expect(await (await fetch(url('/v1/kv/tree', 1))).text()).toBe('oak');
  for (const value of ['elm', 'ash']) {
    await ask('Append', 'n1', 'trees', value);
    await newest.getByText(`${value} is appended to trees`).waitFor();
  }
  await ask('Get', 'n2', 'trees');
  await newest.getByText('trees is ["elm","ash"]').waitFor();
  await ask('Get', 'n4', 'bush');
  await newest.getByText('bush does not exist').waitFor();

  // Who is cut off says so instead of telling an old value; its own copy can still be seen.
  await lab('partition', { groups: [['n4'], ['n1', 'n2', 'n3', 'n5']] });
  await ask('Get', 'n4', 'tree');
  await newest.getByText('Nothing was read').waitFor();
  await ask('Get local', 'n4', 'tree');
  await newest.getByText('tree is oak').waitFor();
  await keep(page, 'lab-ask');
  expect(errors).toEqual([]);
});

test('a link to a later step of a tour leads there, after what comes before it has happened', async () => {
  const { page, errors } = await openPage(browser, url('/#/lab/tour/replication/3'));
  const tour = page.getByRole('article', { name: /^Tour/ });
  await tour.getByRole('heading', { name: 'It catches up' }).waitFor();
  await tour.getByRole('button', { name: /^Start n\d again/ }).click();
  await tour.locator('.result').getByText('has caught up').waitFor();
  await tour.getByRole('link', { name: 'Step 1:' }).click();
  await tour.getByText('nodes had it on disk, it was committed').waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('region', { name: 'Faults' }).getByText('No injected faults').waitFor();
  expect(errors).toEqual([]);
});

test('a tour recovers from being healed and reloaded, and closing its tab ends its fault', async () => {
  const { page } = await openPage(browser, url('/#/lab/tour/minority-partition/3'));
  const write = page.getByRole('button', { name: /= amber/ });
  await write.click();
  await page.getByRole('button', { name: 'Back', exact: true }).click();
  await page.getByText('Paused at').waitFor();
  await page.getByRole('button', { name: 'Next', exact: true }).click();
  await page.getByRole('button', { name: 'Heal all' }).click();
  await page.getByRole('button', { name: 'Replay the tour up to this step' }).click();
  await write.waitFor();
  await page.reload();
  await write.waitFor();
  expect((await labStatus()).faults).toHaveLength(1);
  // A browser gives a closing page only a moment, which a busy machine may miss.
  await page.evaluate(() => window.dispatchEvent(new Event('pagehide')));
  await until('the end of the partition', async () => (await labStatus()).faults.length === 0);
});

test('a tour that is left while it injects a fault ends that fault, and does nothing more', async () => {
  const { page, errors } = await openPage(browser, url('/#/lab/tour/replication/1'));
  const writes: string[] = [];
  page.on('request', (request) => { if (/lab\/requests|v1\/kv/.test(request.url())) writes.push(request.url()); });
  const deliver = await holdResponse(page, url('/lab/faults'), () => page.getByRole('button', { name: /= teal/ }).click());
  await page.keyboard.press('Escape');
  await page.getByRole('tabpanel', { name: 'Tours' }).waitFor();
  expect((await labStatus()).faults).toHaveLength(1);
  await deliver();
  await page.getByRole('region', { name: 'Faults' }).getByText('No injected faults').waitFor();
  await until('the end of the fault', async () => (await labStatus()).faults.length === 0);
  expect(writes).toEqual([]);
  expect(errors).toEqual([]);
});

test('a step of a tour completes although one of its writes fails', async () => {
  const { page } = await openPage(browser, url('/#/lab/tour/replication/2'));
  let hasFailed = false;
  await page.route(/lab\/requests|v1\/kv/, (route) => {
    if (hasFailed || !route.request().postData()?.includes('navy')) return route.continue();
    hasFailed = true;
    return route.abort();
  });
  await page.getByRole('button', { name: /and write three times$/ }).click();
  expect(await page.locator('.tour .result').textContent()).toContain('All three are committed');
  expect(await page.locator('.predict .outcome').textContent()).toBe('Yes.');
  expect(hasFailed).toBe(true);
});

test('a list of faults that arrives late does not end a newer fault', async () => {
  const { page, errors } = await openPage(browser, 'about:blank');
  const faults = page.getByRole('region', { name: 'Faults' });
  const deliver = await holdResponse(page, url('/lab/status'), () => page.goto(url('/#/lab')));
  await lab('faults', { kind: 'delay', from: ['n2'], to: ['n3'], amount: 10 });
  await faults.getByText('Faults (1)').waitFor();
  await deliver();
  await lab('faults', { kind: 'delay', from: ['n3'], to: ['n2'], amount: 10 });
  await faults.getByText('n3 → n2').waitFor();
  expect(await faults.getByText('Faults (2)').count()).toBe(1);
  expect(errors).toEqual([]);
});

test('a tour waits until the page has caught up with the current term', async () => {
  const { page } = await openPage(browser, 'about:blank');
  const { term } = await (await fetch(url('/v1/leader'))).json() as { term: number };
  // To the page this looks like an election whose events have not arrived yet.
  await page.route(url('/v1/leader'), (route) => route.fulfill({ json: { term: term + 1 } }));
  await Promise.all([page.waitForResponse(url('/v1/leader')), page.goto(url('/#/lab/tour/election/1'))]);
  await page.getByText('5 of 5 nodes up').waitFor();
  expect(await page.locator('.tour .page').textContent()).toBe('Waiting for a healthy cluster…');
  const { leader } = await post(url('/v1/leader'));
  expect(await page.locator('.tour .result').textContent()).toContain(`${leader} is the leader`);
});

/** The browser itself tells of each refusal, and of what it did not get. A write that was late is refused when it is repeated. */
const own = (errors: string[]) => errors.filter((error) => !/status of (412|50\d)|net::ERR_/.test(error));

test('while most nodes are down an open page says so and keeps what is typed, and it goes on when they are back', async () => {
  await until('a write', async () => (await fetch(url('/v1/kv/shade'), { method: 'PUT', body: 'teal' })).ok);
  const { page, errors } = await openPage(browser, url('/#/data//shade'));
  const panel = page.getByRole('region', { name: 'Key shade' });
  await panel.getByRole('button', { name: 'Edit' }).click();
  await panel.getByRole('textbox', { name: 'Value' }).fill('plum');
  for (const name of ['n3', 'n4', 'n5']) await lab(`nodes/${name}/kill`);
  await until('two nodes left', async () => (await labStatus()).nodes.filter((node) => node.up).length === 2);
  await panel.getByRole('button', { name: 'Save' }).click();
  await panel.getByRole('alert').getByText(/^(No leader|The outcome of the write is unknown)$/).waitFor();
  await keep(page, 'down-data');
  await page.getByRole('link', { name: 'Cluster', exact: true }).click();
  await page.getByText('No leader').first().waitFor();
  await page.getByText('2 of 5 nodes up').waitFor();
  await keep(page, 'down-cluster');
  await page.getByRole('link', { name: 'Health', exact: true }).click();
  await page.getByRole('region', { name: 'What is wrong' }).getByText(/n3, n4, n5/).first().waitFor();
  await keep(page, 'down-health');

  await lab('heal');
  // Not “Nothing is wrong”: a busy machine leaves warnings about slow disks and round trips.
  await page.getByText('Writes are available').filter({ hasNotText: /down|out of contact/ }).waitFor().finally(() => keep(page, 'recovered'));
  await page.getByRole('link', { name: 'Cluster', exact: true }).click();
  await page.getByText('5 of 5 nodes up').waitFor();
  await page.goto(url('/#/data//shade'));
  expect(await panel.getByRole('textbox', { name: 'Value' }).inputValue()).toBe('plum');
  await panel.getByRole('button', { name: 'Save' }).click();
  await until('what was typed', async () => await (await fetch(url('/v1/kv/shade', 1))).text() === 'plum');
  expect(own(errors)).toEqual([]);
});

test('a write to a frozen node is waited for, while the page continues through another member', async () => {
  // A frozen leader may refuse the write when it wakes up, because it has been replaced.
  await until('n2 as leader', () => post(url('/v1/leader'), { to: 'n2' }));
  const { page, errors } = await openPage(browser, url('/#/data'));
  await page.getByRole('region', { name: 'Keys' }).getByText('at revision').waitFor();
  process.kill(cluster.pids[0] as number, 'SIGSTOP');
  try {
    await page.getByRole('button', { name: 'New key' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Key').fill('slow');
    await dialog.getByRole('textbox', { name: 'Value' }).fill('but sure');
    await dialog.getByRole('button', { name: 'Create' }).click();
    await page.getByText('Connected through').waitFor();
    await keep(page, 'slow');
  } finally {
    process.kill(cluster.pids[0] as number, 'SIGCONT');
  }
  await page.getByRole('region', { name: 'Key slow' }).getByText('but sure').waitFor();
  await page.getByText('Writes are available').filter({ hasNotText: 'n1 is down' }).waitFor();
  expect(own(errors)).toEqual([]);
});
