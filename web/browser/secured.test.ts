import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { logIn } from './hands';
import { openBrowser, patience, post, until, type Cluster } from './page';
import { issueCertificates, rootPassword, startProxy, startSecured, type Proxy } from './secured';

// The page as a secured deployment serves it: with client certificates, JWTs, a proxy, and members on separate hosts.

const directory = mkdtempSync(join(tmpdir(), 'kvorum-secured-'));
const scriptErrors: string[] = [];

let browser: Browser;
let page: Page;

const button = (name: string) => page.getByRole('button', { name, exact: true });
const panel = (key: string) => page.getByRole('region', { name: `Key ${key}` });

async function openContext(options: BrowserContextOptions = {}): Promise<void> {
  page = await browser.newPage(options);
  page.setDefaultTimeout(patience);
  page.on('pageerror', (error) => scriptErrors.push(error.message));
}

async function fillNewKey(key: string): Promise<void> {
  await button('New key').click();
  await page.getByRole('textbox', { name: 'Key', exact: true }).fill(key);
  await page.getByRole('textbox', { name: 'Value' }).fill(`value of ${key}`);
}

/** Uses the event stream, a watch, and both HTTP interfaces. */
async function expectWorkingPage(key: string): Promise<void> {
  await page.getByText('Writes are available').waitFor();
  await button('Watch').click();
  await button('Watching').waitFor();
  await fillNewKey(key);
  await button('Create').click();
  await panel(key).getByText(`value of ${key}`).waitFor();
  await button('Close (Esc)').click();
  await page.getByRole('region', { name: 'Changes' }).getByText(`value of ${key}`).waitFor();
  await page.getByRole('link', { name: 'Users', exact: true }).click();
  await page.getByRole('region', { name: 'Users' }).getByRole('link', { name: 'root' }).waitFor();
}

beforeAll(async () => {
  issueCertificates(directory, ['node', 'root', 'stranger', 'jwt']);
  browser = await openBrowser();
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  expect(scriptErrors.splice(0)).toEqual([]);
});

afterAll(async () => {
  await browser?.close();
  rmSync(directory, { recursive: true, force: true });
});

describe('with client certificates', () => {
  let cluster: Cluster;

  async function openAs(name: string): Promise<void> {
    const files = { certPath: join(directory, `${name}.crt`), keyPath: join(directory, `${name}.key`) };
    await openContext({ ignoreHTTPSErrors: true, clientCertificates: cluster.urls.map((origin) => ({ origin, ...files })) });
    for (const url of cluster.urls) await until(`${url} to be ready`, async () => (await page.request.get(`${url}/readyz`)).ok());
    await page.goto(`${cluster.urls[0]}/#/data`);
  }

  beforeAll(async () => {
    cluster = await startSecured(directory, 3, 'https', ['--cert-file', 'node.crt', '--key-file', 'node.key', '--trusted-ca-file', 'ca.crt', '--client-cert-auth']);
  });
  afterAll(() => cluster?.stop());

  test('a certificate that names no user leads to the login form', async () => {
    await openAs('stranger');
    await logIn(page, 'root', rootPassword);
    await expectWorkingPage('password');
  });

  test('a certificate that names a user needs no login, and a link leads to another member', async () => {
    await openAs('root');
    await expectWorkingPage('certificate');
    expect(await button('Log out').count()).toBe(0);
    process.kill(cluster.pids[0] as number, 'SIGKILL');
    await page.getByRole('link', { name: 'Try n2' }).click();
    await page.getByText('Writes are available, but n1 is down').waitFor();
  });
});

describe('with JWTs, behind a proxy', () => {
  let cluster: Cluster;
  let proxy: Proxy;

  beforeAll(async () => {
    proxy = await startProxy();
    cluster = await startSecured(directory, 3, 'http', ['--auth-token', 'jwt,sign-method=ES256,priv-key=jwt.key,ttl=1h', '--cors', proxy.origin]);
    proxy.target = cluster.urls[0] as string;
    for (const url of cluster.urls) await until(`${url} to be ready`, async () => (await fetch(`${url}/readyz`)).ok);
  });
  afterEach(() => { Object.assign(proxy, { headers: {}, losesResponses: false }); });
  afterAll(async () => {
    proxy?.stop();
    await cluster?.stop();
  });

  async function open(root: string): Promise<Page> {
    await openContext();
    await page.goto(`${root}/#/data`);
    return page;
  }

  test('a JWT that the proxy adds names the user', async () => {
    const { token } = await post(`${cluster.urls[0]}/v3/auth/authenticate`, { name: 'root', password: rootPassword });
    expect(String(token).split('.')).toHaveLength(3);
    proxy.headers = { authorization: `Bearer ${token}` };
    await open(`${proxy.origin}/kvorum`);
    await expectWorkingPage('jwt');
    await page.getByRole('link', { name: 'Usage', exact: true }).click();
    await page.getByText('Not reached from this browser: n2, n3').waitFor();
    expect(await button('Log out').count()).toBe(0);
  });

  test('a login and a logout work under the path of the proxy, whose errors are explained', async () => {
    await logIn(await open(`${proxy.origin}/kvorum`), 'root', rootPassword);
    await expectWorkingPage('proxy');
    await page.goBack();
    proxy.losesResponses = true;
    await fillNewKey('lost');
    await button('Create').click();
    await page.getByText('A proxy responded with status 504. The write may have been applied').waitFor();
    proxy.losesResponses = false;
    await button('Create').click();
    await page.getByText('It already has your value').waitFor();
    await button('Keep theirs').click();
    await Promise.all([page.waitForEvent('load'), button('Log out').click()]);
    await button('Log in').waitFor();
    expect(page.url()).toContain(`${proxy.origin}/kvorum/`);
  });

  test('pages of the node and of the proxy fail over to another host, with their login and their text', async () => {
    const pages = new Map<string, Page>();
    for (const [key, root] of Object.entries({ direct: cluster.urls[0] as string, proxied: `${proxy.origin}/kvorum` })) {
      pages.set(key, await open(root));
      await logIn(page, 'root', rootPassword);
      await page.getByText('Writes are available').waitFor();
      await fillNewKey(key);
    }
    process.kill(cluster.pids[0] as number, 'SIGKILL');
    for (const [key, one] of pages) {
      page = one;
      await page.getByText(/Connected through n[23]/).waitFor();
      await page.getByText('Writes are available, but n1 is down').waitFor();
      await button('Create').click();
      await panel(key).getByText(`value of ${key}`).waitFor();
    }
  });
});
