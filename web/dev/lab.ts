import type { ServerResponse } from 'node:http';
import type { LogCell } from '../src/recording/format';
import { json, type Answer } from './answer.ts';
import type { MadeUpCluster } from './cluster.ts';

// The made-up cluster's lab: cuts, delays and stops are real in it, other faults are only listed.

interface Fault extends Record<string, unknown> {
  id: string;
  kind: string;
  pairs: [string, string][];
  stopped: string[];
}

const refusedAfter = 5000;

export function lab(cluster: MadeUpCluster): Record<string, Answer> {
  const faults = new Map<string, Fault>();
  const values = new Map<string, string>();
  const all = cluster.nodes.map((node) => node.name);
  let last = 0;

  const begin = (kind: string, text: string, body: Record<string, unknown>, pairs: [string, string][], stopped: string[] = []) => {
    const until = typeof body.seconds === 'number' ? Date.now() + body.seconds * 1000 : null;
    const told = { id: `n1-${++last}`, from: [], to: [], nodes: [], owner: 'page', ...body, kind, text, started: new Date().toISOString(), until };
    const fault: Fault = { ...told, pairs, stopped };
    faults.set(fault.id, fault);
    cluster.add('n1', 'fault', told);
    for (const name of stopped) cluster.stop(name);
    apply();
    if (until) setTimeout(() => end(fault.id), until - Date.now()).unref();
    return told;
  };
  const end = (id: string) => {
    const fault = faults.get(id);
    if (!fault) return;
    faults.delete(id);
    for (const name of fault.stopped) cluster.start(name);
    cluster.add('n1', 'healed', { id });
    apply();
  };
  const apply = () => {
    cluster.cuts.clear();
    cluster.delays.clear();
    for (const { kind, pairs, amount } of faults.values()) {
      for (const [from, to] of pairs) {
        if (kind === 'delay') cluster.delays.set(`${from}>${to}`, Number(amount));
        else if (kind === 'cut' || kind === 'isolate' || kind === 'partition') cluster.cuts.add(`${from}>${to}`);
      }
    }
  };
  const names = (value: unknown) => (value ?? []) as string[];
  const between = (some: string[], others: string[]) => some.flatMap((a) => others.filter((b) => b !== a).map((b): [string, string] => [a, b]));

  const write = (response: ServerResponse, node: string, key: string, value: string, answer: (status: number, body: string) => void) => {
    const start = Date.now();
    let proposed: { entry: LogCell } | null = null;
    const timer = setInterval(() => {
      proposed ??= cluster.propose(node, `put ${key.split('/').at(-1) === key ? value : key}`);
      if (proposed && cluster.isCommitted(proposed.entry)) {
        values.set(key, value);
        clearInterval(timer);
        answer(204, '');
      } else if (Date.now() - start > refusedAfter) {
        clearInterval(timer);
        answer(503, JSON.stringify(proposed ? { detail: 'The outcome is unknown: the leader lost its majority.', outcome: 'unknown' }
          : { detail: 'No leader is known.', outcome: 'not-proposed' }));
      }
    }, 5);
    response.on('close', () => clearInterval(timer));
  };
  const handle = (response: ServerResponse, node: string, method: string, path: string, body: string, answer: (status: number, body: string) => void) => {
    const key = decodeURIComponent(path.replace(/^\/(v1\/kv|keys)\//, '').split('?')[0] ?? '');
    if (method === 'GET') return values.has(key) ? answer(200, values.get(key) ?? '') : answer(404, '{"detail":"The key does not exist."}');
    const value = path.startsWith('/keys') ? JSON.stringify([(JSON.parse(body) as { value: string }).value]) : body;
    write(response, node, key, value, answer);
  };

  return {
    'GET /lab/status': (_, response) => json(response, {
      nodes: cluster.nodes.map((node) => ({ name: node.name, url: '', pid: 1, up: true, raft: node.up ? 'running' : 'stopped', paused: false })),
      faults: [...faults.values()], owner: true,
    }),
    'POST /lab/faults': (_, response, body) => {
      const nodes = names(body.nodes);
      const isStop = ['stop', 'pause', 'kill', 'failing-disk'].includes(String(body.kind));
      const pairs = body.kind === 'isolate' ? [...between(nodes, all), ...between(all, nodes)] : between(names(body.from), names(body.to));
      const target = nodes.length > 0 ? nodes.join(', ') : `${names(body.from).join(', ')} → ${names(body.to).join(', ')}`;
      json(response, begin(String(body.kind), `${String(body.kind)} ${target}`, body, pairs, isStop ? nodes : []));
    },
    'POST /lab/partition': (_, response, body) => {
      for (const [id, fault] of faults) if (fault.kind === 'partition') end(id);
      const groups = body.groups as string[][];
      const pairs = groups.flatMap((group) => between(group, groups.filter((other) => other !== group).flat()));
      json(response, begin('partition', `splits ${groups.map((group) => group.join(', ')).join(' | ')}`, body, pairs));
    },
    'POST /lab/heal': (_, response) => {
      for (const id of [...faults.keys()]) end(id);
      json(response, { ended: [], missed: [] });
    },
    'DELETE /lab/faults/[^/]+': (request, response) => {
      end(decodeURIComponent((request.url ?? '').split('/')[3] ?? ''));
      json(response, { ended: [], missed: [] });
    },
    'POST /lab/nodes/[^/]+/\\w+': (request, response, body) => {
      const [, , , name = '', action = ''] = (request.url ?? '').split('/');
      if (action === 'campaign') cluster.campaign(name);
      else if (['start', 'restart', 'resume'].includes(action)) {
        for (const fault of [...faults.values()]) if (fault.stopped.includes(name)) end(fault.id);
      } else begin(action, `${action}s ${name}`, { ...body, nodes: [name] }, [], [name]);
      json(response, {});
    },
    'POST /lab/requests': (_, response, body) => handle(
      response, String(body.node), String(body.method), String(body.path), String(body.body ?? ''),
      (status, text) => json(response, { status, headers: { 'x-kvorum-revision': '7' }, body: text })),
    '(GET|PUT) /v1/kv/.+': (request, response, body) => handle(
      response, 'n1', request.method ?? '', request.url ?? '', String(body.text ?? ''),
      (status, text) => { response.statusCode = status; response.end(status === 204 ? undefined : text); }),
    'GET /v1/leader': (_, response) => json(response, { leader: cluster.nodes.find((node) => node.up && node.role === 'leader')?.name }),
    'POST /v1/leader': (_, response, body) => {
      cluster.campaign(String(body.to));
      json(response, {});
    },
  };
}
