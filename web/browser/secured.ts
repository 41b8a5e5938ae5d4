import { execFileSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { end, freePorts, program, type Cluster } from './page';

export const rootPassword = 'secret';

/** Starts nodes with authentication, each on a loopback address of its own. It does not wait until they serve. */
export async function startSecured(directory: string, count: number, scheme: string, flags: string[]): Promise<Cluster> {
  const port = await freePorts(2 * count);
  const nodes = Array.from({ length: count }, (_, index) => ({
    name: `n${index + 1}`, client: `${scheme}://127.0.0.${index + 1}:${port + 2 * index}`, peer: `http://127.0.0.1:${port + 2 * index + 1}`,
  }));
  writeFileSync(join(directory, 'password'), rootPassword, { mode: 0o600 });
  const children = nodes.map(({ name, client, peer }) => spawn(program(), [
    'serve', '--name', name, '--data-dir', `${scheme}-${name}`, '--listen-client-urls', client, '--advertise-client-urls', client,
    '--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer, '--initial-cluster', nodes.map((one) => `${one.name}=${one.peer}`).join(),
    '--root-password-file', 'password', '--bcrypt-cost', '4', '--log-level', 'error', ...flags,
  ], { cwd: directory, stdio: ['ignore', 'ignore', 'inherit'] }));
  return {
    urls: nodes.map((node) => node.client), pids: children.map((child) => child.pid as number),
    stop: async () => { await Promise.all(children.map(end)); },
  };
}

/** Writes `ca.crt`, and `NAME.crt` and `NAME.key` for each name. */
export function issueCertificates(directory: string, names: string[]): void {
  const issue = (name: string, ...more: string[]) => execFileSync('openssl', [
    'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-noenc', '-days', '2', '-subj', `/CN=${name}`,
    '-keyout', `${name}.key`, '-out', `${name}.crt`, ...more,
  ], { cwd: directory, stdio: 'pipe' });
  issue('ca');
  const extensions = ['basicConstraints=CA:FALSE', 'extendedKeyUsage=serverAuth,clientAuth', 'subjectAltName=IP:127.0.0.1,IP:127.0.0.2,IP:127.0.0.3'];
  for (const name of names) issue(name, '-CA', 'ca.crt', '-CAkey', 'ca.key', ...extensions.flatMap((one) => ['-addext', one]));
}

export interface Proxy {
  origin: string;
  /** The node behind it. */
  target: string;
  /** Added to every request. */
  headers: Record<string, string>;
  /** Forwards writes, but responds to them as if the node had not. */
  losesResponses: boolean;
  stop(): void;
}

/** A reverse proxy that serves a node under `/kvorum/`, and reports errors in HTML as nginx does. */
export async function startProxy(): Promise<Proxy> {
  const server = createServer((incoming, outgoing) => {
    const fail = (status: number) => {
      if (outgoing.headersSent) outgoing.destroy();
      else outgoing.writeHead(status, { 'Content-Type': 'text/html' }).end(`<html><body><h1>${status}</h1></body></html>`);
    };
    if (!incoming.url?.startsWith('/kvorum/')) return fail(404);
    const options = { path: incoming.url.slice('/kvorum'.length), method: incoming.method, headers: { ...incoming.headers, ...proxy.headers }, agent: false };
    const forwarded = request(proxy.target, options, (response) => {
      if (proxy.losesResponses && incoming.method === 'PUT') return fail(504);
      outgoing.writeHead(response.statusCode as number, response.headers).flushHeaders();
      response.on('error', () => fail(502)).pipe(outgoing);
    });
    incoming.pipe(forwarded).on('error', () => fail(502));
    outgoing.on('close', () => forwarded.destroy());
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const proxy: Proxy = {
    origin: `http://localhost:${(server.address() as AddressInfo).port}`, target: '', headers: {}, losesResponses: false,
    stop: () => server.close().closeAllConnections(),
  };
  return proxy;
}
