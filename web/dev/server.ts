import { createReadStream } from 'node:fs';
import type { Plugin } from 'vite';
import { json, type Answer } from './answer.ts';
import { MadeUpCluster } from './cluster.ts';
import { lab } from './lab.ts';

/** Serves `dashboard/…` and the simple part of `lab/…` from a made-up cluster: `npm run dev` needs no node. */
export function madeUpCluster(): Plugin {
  return {
    name: 'made-up-cluster',
    apply: 'serve',
    configureServer(server) {
      if (process.env.VITEST) return;
      const cluster = new MadeUpCluster(Number(process.env.NODES ?? 5), Date.now() - 60_000);
      cluster.writesPerSecond = Number(process.env.WRITES ?? 4);
      const timer = setInterval(() => cluster.run(Date.now()), 50);
      server.httpServer?.on('close', () => clearInterval(timer));
      const answers = { ...dashboard(cluster), ...lab(cluster) };
      server.middlewares.use((request, response, next) => {
        const path = (request.url ?? '').split('?')[0] ?? '';
        const answer = Object.entries(answers).find(([pattern]) => new RegExp(`^${pattern}$`).test(`${request.method} ${path}`))?.[1];
        if (!answer) return next();
        let text = '';
        request.on('data', (part: Buffer) => { text += part.toString(); });
        request.on('end', () => answer(request, response, read(text)));
      });
    },
  };
}

/** What is no JSON object comes as `text`. */
function read(text: string): Record<string, unknown> {
  return text.startsWith('{') ? JSON.parse(text) as Record<string, unknown> : { text };
}

function dashboard(cluster: MadeUpCluster): Record<string, Answer> {
  return {
    'GET /v1/auth': (_, response) => json(response, { enabled: false, user: null, root: false }),
    'GET /v1/quotas': (_, response) => json(response, { prefixes: [], users: [], default: {}, next: null }),
    'GET /v1/usage': (_, response) => json(response, { prefix: '', encoding: 'utf-8', bytes: 0, keys: 0, limits: {}, prefixes: [], next: null }),
    'GET /v1/usage/users': (_, response) => json(response, { node: 'n1', id: '1', users: [] }),
    'GET /dashboard/info': (_, response) => json(response, {
      node: 'n1', version: 'dev', lab: true, nodes: cluster.nodes.map((node, index) => ({ name: node.name, url: `http://127.0.0.1:${2379 + index}` })),
    }),
    'GET /dashboard/tour-[\\w-]+\\.jsonl\\.gz': (request, response) => {
      createReadStream(`../src/Kvorum.Server.Hosting/Dashboard/Recordings/${request.url?.split('/').at(-1)}`)
        .on('error', () => response.writeHead(404).end()).pipe(response);
    },
    'GET /dashboard/manual/[\\w/-]+\\.(md|cs|svg)': (request, response) => {
      createReadStream(`..${request.url?.split('?')[0]?.slice('/dashboard/manual'.length)}`).on('error', () => response.writeHead(404).end()).pipe(response);
    },
    'GET /dashboard/stream': (_, response) => {
      response.writeHead(200, { 'Content-Type': 'text/event-stream' });
      let sent = Math.max(0, cluster.events.length - 4000);
      let last = cluster.events[sent]?.i ?? 0;
      const timer = setInterval(() => {
        sent = cluster.events.findIndex((event) => event.i > last);
        if (sent < 0) return;
        for (const event of cluster.events.slice(sent)) response.write(`data: ${JSON.stringify(event)}\n\n`);
        last = cluster.events.at(-1)?.i ?? last;
      }, 50);
      response.on('close', () => clearInterval(timer));
    },
    'GET /dashboard/(recording|history)': (request, response) => {
      response.write('{"kvorum":"recording","version":1,"source":"cluster","title":"A made-up cluster"}\n');
      const events = request.url?.endsWith('history') ? cluster.events.filter((event) => event.k === 'note') : cluster.events;
      response.end(events.map((event) => `${JSON.stringify(event)}\n`).join(''));
    },
  };
}
