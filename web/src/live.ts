import { signal } from '@preact/signals';
import { isAdmitted } from './auth/session';
import { clientUrlOf, info, type Info } from './failover';
import { labStatus, type LabFault } from './lab/actions';
import { ask, askJson, rootUrl } from './node';
import { ClusterClock } from './recording/clock';
import { ClusterState } from './recording/cluster';
import { readRecording } from './recording/file';
import type { RecordedEvent } from './recording/format';
import { GapFinder, type Gap } from './recording/gap';
import { Recording } from './recording/recording';
import { Series } from './recording/series';
import { isStory } from './recording/words';
import { connection, listen, startStream, type Connection } from './stream';

export { info };

/**
 * The cluster as it is now. A new object whenever something changed, at most every 100 ms; what people watch for (a
 * role, a fault, a lost node) comes at once.
 */
export const cluster = signal(new ClusterState());

/** What happened, for moving pictures, lists and the time view; bounded. It begins when the page was opened, until `recall`. */
export const recent = new Recording();

/** The newest of what people are told, so that nobody has to look for it among all messages. */
export const story = new Recording(2000);

/** The figures of each node, for a day. */
export const figures = new Series();
/** Rises whenever `figures` changed. */
export const figuresVersion = signal(0);

const calm = 100;
const askAgain = 2000;

const state = new ClusterState();
let published = 0;
let timer = 0;

const clock = new ClusterClock();

/** What the cluster's clocks show now. */
export function clusterNow(): number {
  return clock.now(Date.now()) ?? state.t;
}

const gaps = new GapFinder();
/** Within this the newest events of all nodes have come. */
const beginSpan = 2000;

/** @param onGap Called when the page has missed something, with the local time since when it hears again. */
export function startLive(onGap: (gap: Gap, since: number) => void): void {
  listen(take);
  startStream();
  isAdmitted.subscribe(() => void askInfo());
  connection.subscribe((now) => {
    watchOwn(now);
    if (now.is !== 'open') return;
    void askInfo();
    void recallHistory();
    // After a failover the new node's reports count, even if they are older than this page's own.
    for (const name of state.nodes.keys()) newest.delete(`reach ${name}`);
    gaps.begin();
    const since = Date.now();
    setTimeout(() => {
      const gap = gaps.end(clusterNow() - (Date.now() - since));
      if (gap) onGap(gap, since);
    }, beginSpan);
  });
}

let ageing = 0;

/** The node that serves the page tells whether the others are reached; whether it is itself, only the page can say. */
function watchOwn(now: Connection): void {
  clearInterval(ageing);
  const n = info.peek()?.node;
  if (!n) return;
  const t = clusterNow();
  if (now.is === 'lost') {
    take([{ k: 'reach', n, t, i: 0, up: false, seen: t - (Date.now() - now.since), why: 'it does not respond to this page' }]);
    // Nothing else moves the time on, and the words say how long ago it was seen.
    ageing = window.setInterval(() => {
      state.t = clusterNow();
      publish();
    }, 1000);
  } else if (now.is === 'open' && state.nodes.get(n)?.up === false) {
    take([{ k: 'reach', n, t, i: 0, up: true }]);
  }
}

export async function askInfo(): Promise<void> {
  if (!isAdmitted.peek()) return;
  try {
    const asked = rootUrl.peek();
    const found = await askJson<Info>('dashboard/info', { timeout: 5000 });
    if (asked !== rootUrl.peek()) return;
    info.value = found;
    if (found.lab) await askFaults();
  } catch {
    // Busy, or away: the connection says so.
    if (!info.peek()) setTimeout(() => void askInfo(), askAgain);
  }
}

/** Adds what the nodes recorded before the page was opened, or while it slept. Returns what could not be read. */
export async function recall(progress?: (bytes: number) => void): Promise<string[]> {
  const response = await ask('dashboard/recording', { timeout: 120_000 });
  if (!response.body) return [];
  const reading = await readRecording(response.body, remember, progress);
  return reading.problems;
}

/**
 * Adds earlier elections and failures to the story. They are few, and go back further than the recordings. The node leaves
 * out members that respond too slowly, so it is asked again a few times if a running one is missing.
 */
async function recallHistory(triesLeft = 3): Promise<void> {
  const asked = connection.peek();
  try {
    const { body } = await ask('dashboard/history');
    if (!body) return;
    const { header } = await readRecording(body, (events) => story.add(events));
    const included = header.title?.split(', ') ?? [];
    setTimeout(() => {
      const isPartial = state.present.some((node) => node.up && !included.includes(node.name));
      if (isPartial && triesLeft > 0 && connection.peek() === asked) void recallHistory(triesLeft - 1);
    }, askAgain);
  } catch {
    setTimeout(() => { if (connection.peek() === asked) void recallHistory(triesLeft); }, askAgain);
  }
}

/** The stream begins with the newest events; a fault may be older and still last, or have ended while nobody listened. */
async function askFaults(): Promise<void> {
  const before = state.activeFaults; // A fault that begins during the request may be missing from the response.
  const { faults } = await labStatus();
  const ended = before.filter((known) => !faults.some((fault) => fault.id === known.id));
  take([
    ...faults.map(eventOf),
    ...ended.map((fault): RecordedEvent => ({ k: 'healed', id: fault.id, n: fault.n, t: state.t, i: 0 })),
  ]);
}

function eventOf(fault: LabFault): RecordedEvent {
  const { id, kind, text, from, to, nodes, groups, amount, owner, started, until } = fault;
  return {
    k: 'fault', n: nodes[0] ?? from[0] ?? '', t: Date.parse(started), i: 0, id, kind, text, from, to, nodes, groups, amount, owner,
    until: until === null ? null : Date.parse(until),
  };
}

function remember(events: RecordedEvent[]): void {
  recent.add(events);
  story.add(events.filter(isStory));
}

function take(events: RecordedEvent[]): void {
  const now = Date.now();
  let isNews = false;
  let hasFigures = false;
  for (const event of events) {
    gaps.hear(event);
    if (event.k !== 'reach') clock.hear(event.n, event.t, now);
    isNews ||= isNotable(event);
    if (figures.see(event, state)) hasFigures = true;
    if (isNewer(event)) state.apply(event);
    // The addresses of a member that joins or starts late are not known yet.
    if (event.k === 'reach' && event.up && info.peek() && !clientUrlOf(event.n)) void askInfo();
  }
  remember(events);
  if (hasFigures) figuresVersion.value++;
  if (isNews) publish();
  else if (!timer) timer = window.setTimeout(publish, Math.max(0, published + calm - performance.now()));
}

/** Newest sequence of the state of each node, and time of what is known about reaching it. */
const newest = new Map<string, number>();

/** After a lost connection the stream begins with things that this page knows, and the state must not go back. */
function isNewer(event: RecordedEvent): boolean {
  if (event.k !== 'state' && event.k !== 'reach') return true;
  const subject = `${event.k} ${event.n}`;
  const order = event.k === 'state' ? event.i : event.t;
  if (order < (newest.get(subject) ?? 0)) return false;
  newest.set(subject, order);
  return true;
}

function isNotable(event: RecordedEvent): boolean {
  if (event.k === 'state') return event.role !== undefined && event.role !== state.nodes.get(event.n)?.role;
  return event.k === 'fault' || event.k === 'healed' || event.k === 'reach';
}

function publish(): void {
  clearTimeout(timer);
  timer = 0;
  published = performance.now();
  const copy = state.copy();
  if (connection.peek().is === 'lost') {
    for (const node of copy.nodes.values()) {
      if (node.up) copy.nodes.set(node.name, { ...node, up: false, isUnknown: true, why: 'this page has no connection to the cluster' });
    }
  }
  cluster.value = copy;
}
