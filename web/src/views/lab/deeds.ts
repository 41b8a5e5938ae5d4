import { signal } from '@preact/signals';
import { addNode, breakIt, endFault, healAll, partition, removeNode, toNode, type FaultRequest, type NodeAction } from '../../lab/actions';
import { cluster } from '../../live';
import { ask } from '../../node';
import type { Fault } from '../../recording/cluster';
import { say, sayError } from '../../ui/toast';
import { again } from './faultKinds';

// What a person did here, so that it can be undone, the last first.

interface Deed {
  text: string;
  undo: () => Promise<unknown>;
}

const deedsMax = 50;

export const deeds = signal<readonly Deed[]>([]);
/** One thing at a time: what is under way, in words. */
export const busy = signal('');

/** Runs it and remembers how to undo it; refusals are said. True when it was done. */
async function act(text: string, run: () => Promise<(() => Promise<unknown>) | null>): Promise<boolean> {
  if (busy.peek()) return false;
  busy.value = text;
  try {
    const undo = await run();
    if (undo) deeds.value = [...deeds.peek(), { text, undo }].slice(-deedsMax);
    return true;
  } catch (error) {
    sayError(error);
    return false;
  } finally {
    busy.value = '';
  }
}

export function doFault(request: FaultRequest, text: string): Promise<boolean> {
  return act(text, async () => {
    const fault = await breakIt(request);
    return () => endIfThere(fault.id);
  });
}

export function doPartition(groups: readonly (readonly string[])[]): Promise<boolean> {
  const copy = groups.map((group) => [...group]);
  const text = copy.length > 1 ? `split ${copy.map((group) => group.join(', ')).join(' | ')}` : 'remove the partition';
  return act(text, async () => {
    const before = cluster.peek().activeFaults.findLast((fault) => fault.groups);
    if (copy.length > 1) {
      const fault = await partition(copy);
      return () => before ? repeat([before]) : endIfThere(fault.id);
    }
    if (!before) return null;
    await endFault(before.id);
    return () => repeat([before]);
  });
}

export function doEnd(fault: Fault): Promise<boolean> {
  return act(`end “${fault.text}”`, async () => {
    await endFault(fault.id);
    return () => repeat([fault]);
  });
}

const opposite: Partial<Record<NodeAction, NodeAction>> = {
  stop: 'start', start: 'stop', pause: 'resume', resume: 'pause', kill: 'restart', restart: 'kill',
};

export function doNode(name: string, action: NodeAction, text: string): Promise<boolean> {
  return act(text, async () => {
    await toNode(name, action);
    const back = opposite[action];
    return back ? () => toNode(name, back) : null;
  });
}

/** Any cluster does it, without a lab, too. */
export function doHandOver(leader: string): Promise<boolean> {
  return act(`${leader} transfers leadership`, async () => {
    const handOver = (body: object) => ask('v1/leader', { method: 'POST', body });
    await handOver({});
    return () => handOver({ to: leader });
  });
}

export function doAdd(): Promise<boolean> {
  return act('add a node', async () => {
    const name = await addNode();
    say(`${name} started and is joining`);
    return () => removeNode(name);
  });
}

/** For good: a new node of that name begins with nothing. */
export function doRemove(name: string): Promise<boolean> {
  return act(`take ${name} away`, async () => {
    await removeNode(name);
    return null;
  });
}

export function doHealAll(): Promise<boolean> {
  return act('heal all', async () => {
    const ended = cluster.peek().activeFaults;
    await healAll();
    return ended.length > 0 ? () => repeat(ended) : null;
  });
}

export async function undoLast(): Promise<void> {
  const last = deeds.peek().at(-1);
  if (!last || busy.peek()) return;
  busy.value = `undo: ${last.text}`;
  try {
    await last.undo();
    say(`Undone: ${last.text}`);
  } catch (error) {
    sayError(error);
  } finally {
    deeds.value = deeds.peek().filter((deed) => deed !== last);
    busy.value = '';
  }
}

/** What came back when something was undone, by the id that it had before: earlier deeds know it by that. */
const returned = new Map<string, string>();

/** It may have ended by itself meanwhile; then nothing is left to undo. */
async function endIfThere(id: string): Promise<void> {
  const again = returned.get(id);
  if (again) return endIfThere(again);
  if (cluster.peek().faults.get(id)?.ended == null) await endFault(id);
}

async function repeat(faults: readonly Fault[]): Promise<void> {
  for (const fault of faults) {
    if (fault.groups) returned.set(fault.id, (await partition(fault.groups.map((group) => [...group]))).id);
    else if (fault.kind === 'kill') for (const node of fault.nodes ?? []) await toNode(node, 'kill');
    else {
      const request = again(fault);
      if (request) returned.set(fault.id, (await breakIt(request)).id);
    }
  }
}
