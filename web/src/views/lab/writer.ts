import { signal } from '@preact/signals';
import { isAdmitted } from '../../auth/session';
import { send } from '../../lab/requests';
import { fateOf, Tally } from './tally';

// A client that writes all the time, so that people see what a fault means for those who use the cluster. Each lane
// writes to one node, one write after the other, and goes on while other views are shown.

export interface Lane {
  node: string;
  tally: Tally;
}

export interface Writer {
  lanes: readonly Lane[];
  /** Writes a second and lane, when answers are fast enough. */
  rate: number;
  /** Until when it writes, as `performance.now()` has it; null while it rests. */
  until: number | null;
}

/** A browser keeps few connections to one node: the stream, these, and some for everything else. */
export const lanesMax = 3;
export const rates = [1, 5, 20, 100] as const;
const runMax = 15 * 60_000;
const hiddenMax = 60_000;
/** Nodes refuse by themselves after 5 seconds; then it is known that nothing was written. */
const answerMax = 8000;

export const writer = signal<Writer>({ lanes: [], rate: 5, until: null });

let run = 0;
let writing: Promise<unknown> = Promise.resolve();
let sleep = 0;

document.addEventListener('visibilitychange', () => {
  clearTimeout(sleep);
  if (document.hidden) sleep = window.setTimeout(stopWriter, hiddenMax);
});

/** Writes to these nodes from now on; a node that goes on keeps its past. */
export function startWriter(nodes: readonly string[], rate = writer.peek().rate): void {
  const id = ++run;
  const old = writer.peek();
  const until = performance.now() + runMax;
  const lanes = nodes.slice(0, lanesMax).map((node) => old.lanes.find((lane) => lane.node === node) ?? { node, tally: new Tally() });
  for (const lane of lanes) if (old.until === null) lane.tally.rest();
  writer.value = { lanes, rate, until };
  writing = Promise.all([writing, ...lanes.map((lane) => write(lane, id, until))]);
}

/** After `stopWriter`: the answers to the last writes are here. */
export function writerRests(): Promise<unknown> {
  return writing;
}

export function writerKey(node: string): string {
  return `lab/writer/${node}`;
}

export function stopWriter(): void {
  run++;
  if (writer.peek().until !== null) writer.value = { ...writer.peek(), until: null };
}

/** Stops, and forgets the earlier writes and their gaps. */
export function resetWriter(): void {
  stopWriter();
  writer.value = { ...writer.peek(), lanes: [] };
}

async function write(lane: Lane, id: number, until: number): Promise<void> {
  const key = writerKey(lane.node);
  while (id === run) {
    const start = performance.now();
    if (start > until || !isAdmitted.peek()) return stopWriter();
    const write = lane.tally.begin(start);
    const answer = await send({ node: lane.node, method: 'put', key, value: String(lane.tally.count) }, answerMax);
    lane.tally.end(write, performance.now(), fateOf(answer.status, answer.outcome), answer.refusal);
    const rest = start + 1000 / writer.peek().rate - performance.now();
    // An answer that comes at once and says no must not make a storm of requests.
    const least = answer.status >= 200 && answer.status < 300 ? 0 : 100;
    if (Math.max(rest, least) > 0) await new Promise((resolve) => setTimeout(resolve, Math.max(rest, least)));
  }
}
