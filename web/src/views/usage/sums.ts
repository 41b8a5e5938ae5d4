import { fromBase64, hex, keyOfText, size, type Key } from '../data/bytes';

// The responses of /v1/usage and /v1/quotas, and how pages and nodes add up.

export type Limits = Partial<Record<'bytes' | 'keys' | 'leases' | 'watchers' | 'requests_per_second' | 'work', number>>;

export interface WirePrefix {
  kind?: 'prefix' | 'key';
  prefix: string;
  encoding: string;
  bytes: number;
  keys: number;
  limits: Limits;
}

export interface UsagePage extends WirePrefix {
  prefixes: WirePrefix[];
  next: string | null;
}

export interface UserUse {
  user: string;
  leases: number;
  sessions: number;
  requests_per_second: number;
  refused: number;
  connections: number;
  streams: number;
  watchers: number;
  memory: number;
  limits: Limits;
}

export interface NodeLoad {
  node: string;
  id: string;
  users: UserUse[];
}

export interface PrefixUse {
  name: Key;
  isKey: boolean;
  bytes: number;
  keys: number;
  limits: Limits;
}

export interface Level {
  total: PrefixUse;
  /** Largest first. One more than is shown may follow, which the next page can add to. */
  largest: PrefixUse[];
  /** Null once every key is counted. */
  next: string | null;
}

export const rowsMax = 50;

export function prefixOf({ kind, prefix, encoding, bytes, keys, limits }: WirePrefix): PrefixUse {
  return { name: encoding === 'base64' ? fromBase64(prefix) : keyOfText(prefix), isKey: kind === 'key', bytes, keys, limits };
}

export function percentEncoded(key: Key): string {
  return key.replace(/[^a-z0-9]/gi, (one) => `%${hex(one.charCodeAt(0), 2)}`);
}

export function addPage(before: Level | null, page: UsagePage): Level {
  const sum = (first: PrefixUse | undefined, second: PrefixUse) =>
    ({ ...second, bytes: second.bytes + (first?.bytes ?? 0), keys: second.keys + (first?.keys ?? 0) });
  const byName = new Map<Key, PrefixUse>();
  for (const one of [...before?.largest ?? [], ...page.prefixes.map(prefixOf)]) byName.set(one.name, sum(byName.get(one.name), one));
  const last = [...byName.keys()].sort().at(-1);
  const largest = [...byName.values()].sort((a, b) => b.bytes - a.bytes || (a.name < b.name ? -1 : 1))
    .filter((one, place) => place < rowsMax || one.name === last);
  return { total: sum(before?.total, prefixOf(page)), largest, next: page.next };
}

/** Every node reports all leases and sessions, but only its own load. A node may respond at several URLs. */
export function sumLoad(responses: NodeLoad[]): { nodes: string[]; users: UserUse[] } {
  const nodes = [...new Map(responses.map((one) => [one.id, one])).values()];
  const users = new Map<string, UserUse>();
  for (const one of nodes.flatMap((node) => node.users)) {
    const sum = { ...one };
    const before = users.get(one.user);
    if (before) {
      for (const name of ['leases', 'sessions'] as const) sum[name] = Math.max(one[name], before[name]);
      for (const name of ['requests_per_second', 'refused', 'connections', 'streams', 'watchers', 'memory'] as const) sum[name] += before[name];
    }
    users.set(one.user, sum);
  }
  return {
    nodes: nodes.map((node) => node.node).sort(),
    users: [...users.values()].sort((a, b) => b.requests_per_second - a.requests_per_second || b.leases - a.leases || (a.user < b.user ? -1 : 1)),
  };
}

/** The largest share of a limit that is used; a limit of 0 is always full. */
export function fullness({ bytes, keys, limits }: PrefixUse): number {
  const share = (used: number, limit?: number) => limit === undefined ? 0 : limit === 0 ? Math.max(1, used) : used / limit;
  return Math.max(share(bytes, limits.bytes), share(keys, limits.keys));
}

/** "64 MiB (0% used), 10 keys (30% used)"; empty without a quota. */
export function quotaWords(row: PrefixUse): string {
  const { bytes, keys } = row.limits;
  const part = (text: string, limits: Limits) => `${text} (${Math.floor(100 * fullness({ ...row, limits }))}% used)`;
  return [
    ...bytes === undefined ? [] : [part(size(bytes), { bytes })],
    ...keys === undefined ? [] : [part(`${keys.toLocaleString('en-US')} ${keys === 1 ? 'key' : 'keys'}`, { keys })],
  ].join(', ');
}
