import { ask, askJson } from '../node';

// What the page can do to a cluster in lab mode. Everything throws a Refusal with the node's own words.

export interface LabFault {
  id: string;
  kind: string;
  from: string[];
  to: string[];
  nodes: string[];
  groups?: string[][];
  amount?: number | null;
  text: string;
  owner: string;
  started: string;
  until: string | null;
}

export interface LabStatus {
  nodes: { name: string; url: string; pid: number; up: boolean; raft: 'running' | 'stopped'; paused: boolean }[];
  faults: LabFault[];
  /** A process owner is there: kill, restart and pause work. */
  owner: boolean;
}

export type LinkFault = 'cut' | 'delay' | 'drop' | 'bandwidth' | 'drop-next';
export type NodeFault = 'isolate' | 'slow-disk' | 'failing-disk' | 'clock' | 'stop' | 'pause' | 'kill';
export type NodeAction = 'stop' | 'start' | 'pause' | 'resume' | 'kill' | 'restart' | 'campaign' | 'candidate';

export interface FaultRequest {
  kind: LinkFault | NodeFault;
  from?: string[];
  to?: string[];
  nodes?: string[];
  amount?: number;
  /** Ends by itself after so long. */
  seconds?: number;
  /** Who is to be named for it; "page" when missing. */
  owner?: string;
}

// A browser sends a header of this kind to another origin only after asking there: other pages cannot do it.
export const headers = { 'Kvorum-Lab': '1' };
const owner = 'page';

export function labStatus(): Promise<LabStatus> {
  return askJson('lab/status', { headers });
}

export function breakIt(fault: FaultRequest): Promise<LabFault> {
  return askJson('lab/faults', { method: 'POST', headers, body: { owner, ...fault } });
}

export function partition(groups: string[][], seconds?: number, by = owner): Promise<LabFault> {
  return askJson('lab/partition', { method: 'POST', headers, body: { groups, seconds, owner: by } });
}

export async function endFault(id: string): Promise<void> {
  await ask(`lab/faults/${encodeURIComponent(id)}`, { method: 'DELETE', headers, keepalive: true });
}

/** Ends all faults, starts what stands still. */
export async function healAll(): Promise<void> {
  await ask('lab/heal', { method: 'POST', headers });
}

/** Starts one more node, which joins the cluster. Returns its name. */
export async function addNode(by = owner): Promise<string> {
  return (await askJson<{ node: string }>('lab/nodes', { method: 'POST', headers, body: { owner: by } })).node;
}

/** Takes a member away; its process ends by itself. */
export async function removeNode(name: string): Promise<void> {
  await ask(`v1/members/${encodeURIComponent(name)}`, { method: 'DELETE', timeout: 30_000, keepalive: true });
}

export async function toNode(name: string, action: NodeAction, by = owner, seconds?: number): Promise<void> {
  await ask(`lab/nodes/${encodeURIComponent(name)}/${action}`, { method: 'POST', headers, body: { owner: by, seconds } });
}
