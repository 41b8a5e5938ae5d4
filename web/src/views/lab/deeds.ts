import { signal } from '@preact/signals';
import { addNode, breakIt, endFault, healAll, partition, removeNode, toNode, type FaultRequest, type NodeAction } from '../../lab/actions';
import { cluster } from '../../live';
import { ask, askJson } from '../../node';
import type { Fault } from '../../recording/cluster';
import { createAction, type Action } from '../../ui/action';
import { confirmed, type Question } from '../../ui/confirm';
import { say, sayError } from '../../ui/toast';
import { again, secondsOf } from './faultKinds';

// What a person did here, so that it can be undone, the last first.

interface Deed {
  text: string;
  undo: () => Promise<unknown>;
  /** Asked before an undo that is irreversible. */
  question?: Question;
}

const deedsMax = 50;
const joinMax = 60_000;
const joinInterval = 100;

export const deeds = signal<readonly Deed[]>([]);
/** One thing at a time: what is under way, in words. */
export const busy = signal('');

const clicks = createAction();
/** For every button that acts on the cluster. Keys and drags need no pause against double clicks, and wait only for `busy`. */
export const deedAction: Action = {
  get isBusy() { return clicks.isBusy || busy.value !== ''; },
  run: (work, onError) => clicks.run(work, onError),
};

/** Runs it and remembers how to undo it; refusals are said. True when it was done. */
async function act(text: string, run: () => Promise<(() => Promise<unknown>) | null>): Promise<boolean> {
  if (busy.peek()) return false;
  busy.value = text;
  try {
    const undo = await run();
    if (undo) keep({ text, undo });
    return true;
  } catch (error) {
    sayError(error);
    return false;
  } finally {
    busy.value = '';
  }
}

function keep(deed: Deed): void {
  deeds.value = [...deeds.peek(), deed].slice(-deedsMax);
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
    // The picture is behind the cluster, and the request would move whoever leads now.
    if ((await askJson<{ leader: string | null }>('v1/leader')).leader !== leader) throw new Error(`${leader} is no longer the leader.`);
    const handOver = (body: object) => ask('v1/leader', { method: 'POST', body });
    await handOver({});
    return () => handOver({ to: leader });
  });
}

/** Ends when the node is a member. Other deeds can go on meanwhile, because joining takes time. */
export async function doAdd(): Promise<void> {
  const name = await addNode();
  if (!await joins(name)) throw new Error(`${name} has not joined within ${joinMax / 1000} s. It needs a leader; the output of “kvorum up” says more.`);
  say(`${name} has joined`);
  keep({ text: `add ${name}`, undo: () => removeNode(name), question: removalQuestion(name) });
}

async function joins(name: string): Promise<boolean> {
  for (const end = performance.now() + joinMax; performance.now() < end;) {
    const state = cluster.peek();
    if (state.members.some((member) => member.name === name) && state.nodes.get(name)?.up) return true;
    await new Promise((resolve) => setTimeout(resolve, joinInterval));
  }
  return false;
}

export function removalQuestion(name: string): Question {
  return {
    title: `Remove ${name} from the cluster?`,
    text: `This cannot be undone: ${name} exits, and cannot rejoin with its data.`,
    yes: 'Remove',
  };
}

/** For good: a new node of that name begins with nothing. */
export function doRemove(name: string): Promise<boolean> {
  return act(`take ${name} away`, async () => {
    await removeNode(name);
    deeds.value = []; // They may name it, and would then apply to the next member of that name.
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
  if (!last || busy.peek() || (last.question && !await confirmed(last.question))) return;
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
    if (fault.groups) returned.set(fault.id, (await partition(fault.groups.map((group) => [...group]), secondsOf(fault))).id);
    else {
      const request = again(fault);
      if (request) returned.set(fault.id, (await breakIt(request)).id);
    }
  }
}
