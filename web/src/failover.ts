import { batch, signal } from '@preact/signals';
import { addressOf } from './clusters/list';
import { askAs, hasImplicitUser, hasStatus, homeUrl, rootUrl } from './node';

export interface Info {
  node: string;
  cluster?: string;
  version: string;
  /** Whether this node lets people break things: `--lab`. */
  lab: boolean;
  nodes: { name: string; url: string }[];
  /** All client URLs of the other members that this browser may use. */
  failover?: string[];
}

/** The node in use, and where the others are. Null until it has responded. */
export const info = signal<Info | null>(null);

/** A member's client URL for this browser. The node picks it by the address under which the page reaches it. */
export function clientUrlOf(name: string): string | undefined {
  if (name === info.value?.node) return rootUrl.value.replace(/\/$/, '');
  return info.value?.nodes.find((node) => node.name === name)?.url;
}

const ownTimeout = 700;
const memberTimeout = 2000;

let isSearching = false;

/** Switches to another member if the node in use does not respond. True if it has switched. */
export async function failOver(): Promise<boolean> {
  if (isSearching) return false;
  isSearching = true;
  return findMember().finally(() => { isSearching = false; });
}

async function findMember(): Promise<boolean> {
  const known = info.peek();
  // Without the cluster's id, a member cannot be told from a stranger.
  if (!known?.cluster) return false;
  // Another member would not know the user: it ignores a certificate on a request from another origin.
  if (hasImplicitUser()) return false;
  const isGone = await askAs(null, 'dashboard/cluster', { timeout: ownTimeout }).then(() => false, (error) => hasStatus(error, 0, 502, 503, 504));
  if (!isGone) return false;
  const urls = new Set([homeUrl, ...(known.failover ?? []).flatMap((url) => addressOf(url) ?? [])]);
  urls.delete(rootUrl.peek());
  const member = await Promise.any([...urls].map((url) => probe(url, known))).catch(() => null);
  if (member) batch(() => { [rootUrl.value, info.value] = member; });
  return member !== null;
}

/** Sends no credentials: a member can reject an expired token only after it has heard from a leader. */
async function probe(url: string, known: Info): Promise<[string, Info]> {
  const response = await askAs(null, 'dashboard/cluster', { root: url, timeout: memberTimeout });
  const found = await response.json() as Pick<Info, 'node' | 'cluster'>;
  if (found.cluster !== known.cluster) throw new Error(`${url} belongs to another cluster.`);
  return [url, { ...known, ...found }];
}
