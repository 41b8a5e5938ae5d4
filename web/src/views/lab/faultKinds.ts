import type { FaultRequest, LinkFault, NodeFault } from '../../lab/actions';
import type { Fault } from '../../recording/cluster';

export interface Amount {
  label: string;
  unit: string;
  usual: number;
  min: number;
  max: number;
  step: number;
  /** What the field shows for one of the request: people write 30 %, the request has 0.3. */
  scale: number;
}

export interface Kind {
  kind: LinkFault | NodeFault;
  title: string;
  on: 'links' | 'nodes';
  /** What people will see. */
  hint: string;
  amount?: Amount;
  /** Only whoever started the processes can do it. */
  needsOwner?: boolean;
  /** It ends with what it does, not with time. */
  isOnce?: boolean;
}

const ms = { unit: 'ms', min: 0, max: 60_000, step: 10, scale: 1 };

export const kinds: readonly Kind[] = [
  { kind: 'cut', title: 'Cut', on: 'links', hint: 'All messages are dropped, without the sender noticing.' },
  { kind: 'delay', title: 'Delay', on: 'links', hint: 'Every message arrives later.', amount: { label: 'By', usual: 200, ...ms } },
  {
    kind: 'drop', title: 'Lose a share', on: 'links', hint: 'Some messages never arrive. Raft resends what it needs.',
    amount: { label: 'Share', unit: '%', usual: 30, min: 0, max: 100, step: 5, scale: 100 },
  },
  {
    kind: 'bandwidth', title: 'Limit bandwidth', on: 'links', hint: 'Large messages slow down; heartbeats are barely affected.',
    amount: { label: 'To', unit: 'kB/s', usual: 20, min: 0.1, max: 1_000_000, step: 1, scale: 0.001 },
  },
  {
    kind: 'drop-next', title: 'Drop the next', on: 'links', hint: 'Only the next message is dropped.', isOnce: true,
    amount: { label: 'Messages', unit: '', usual: 1, min: 1, max: 1000, step: 1, scale: 1 },
  },
  { kind: 'isolate', title: 'Isolate', on: 'nodes', hint: 'The node cannot reach its peers; clients can still reach it.' },
  { kind: 'stop', title: 'Stop Raft', on: 'nodes', hint: 'Raft stops on the node; its HTTP server keeps running.' },
  { kind: 'pause', title: 'Pause the process', on: 'nodes', hint: 'The process freezes, as in a long pause of its machine.', needsOwner: true },
  { kind: 'kill', title: 'Kill the process', on: 'nodes', hint: 'Like kill -9: anything held only in memory is lost. If no node is left, all restart after 3 s.', needsOwner: true },
  {
    kind: 'slow-disk', title: 'Slow disk', on: 'nodes', hint: 'Each sync takes longer, and so does every response that waits for one.',
    amount: { label: 'By', usual: 100, ...ms },
  },
  { kind: 'failing-disk', title: 'Failing disk', on: 'nodes', hint: 'The next sync fails, and the node stops: it must not acknowledge data that is not on disk.', isOnce: true },
  {
    kind: 'clock', title: 'Clock skew', on: 'nodes', hint: 'The node’s clock runs faster or slower, so its elections start early or late.',
    amount: { label: 'Speed factor', unit: '×', usual: 3, min: 0.05, max: 3, step: 0.05, scale: 1 },
  },
];

/** What is wrong with an amount, in words; empty when nothing is. */
export function wrongAmount(amount: Amount | undefined, value: number | null): string {
  if (!amount) return '';
  if (value === null) return 'Expected a number.';
  const unit = amount.unit ? ` ${amount.unit}` : '';
  return value < amount.min || value > amount.max
    ? `Expected ${amount.min.toLocaleString('en')} to ${amount.max.toLocaleString('en')}${unit}.` : '';
}

/** Milliseconds, shares or bytes, as the request has them. */
export function requestAmount(amount: Amount | undefined, value: number | null): number | undefined {
  return amount && value !== null ? Math.round((value / amount.scale) * 1000) / 1000 : undefined;
}

/** The same fault once more, for undoing its end; null for what cannot be repeated as a request. */
export function again(fault: Fault): FaultRequest | null {
  const kind = kinds.find((one) => one.kind === fault.kind);
  if (!kind || kind.isOnce) return null;
  const target = kind.on === 'links' ? { from: fault.from, to: fault.to } : { nodes: fault.nodes };
  return { kind: kind.kind, ...target, seconds: secondsOf(fault), ...(kind.amount && fault.amount != null && { amount: fault.amount }) };
}

/** How long it was meant to last; undefined for a fault that lasts until it is healed. */
export function secondsOf({ t, until }: Fault): number | undefined {
  return until ? Math.max(1, Math.round((until - t) / 1000)) : undefined;
}
