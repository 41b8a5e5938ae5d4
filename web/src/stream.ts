import { signal } from '@preact/signals';
import { isAdmitted } from './auth/session';
import { failOver } from './failover';
import { readLine, type RecordedEvent } from './recording/format';
import { ask } from './node';

/** Every node tells something at least once a second; after this long the connection counts as gone. */
const silenceMax = 4000;
/** After this long the page checks whether its node still responds. */
const suspectAfter = 1300;
const retryPause = 1000;
/** The page looks twice a second: when it has not for so long, it was frozen, or the machine slept. */
const sleptMin = 15_000;
/** A page that nobody looks at lets go of the stream after this long. */
const hiddenMax = 60_000;
const dataMark = 'data: ';

export type Connection =
  | { is: 'connecting' }
  | { is: 'open' }
  /** Since when nothing was heard. */
  | { is: 'lost'; since: number }
  | { is: 'asleep' };

/** Whether the node that served the page still tells what happens. */
export const connection = signal<Connection>({ is: 'connecting' });

type Listener = (events: RecordedEvent[]) => void;

const listeners = new Set<Listener>();
let source: AbortController | null = null;
let heard = 0;
let retry = 0;
let sleep = 0;

/** Hears all events of the cluster, many at a time. Returns how to stop that. */
export function listen(listener: Listener): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** Opens the page's one stream and keeps it open. */
export function startStream(): void {
  isAdmitted.subscribe(() => {
    connection.value = { is: 'connecting' };
    connect();
  });
  setInterval(watch, 500);
  document.addEventListener('visibilitychange', () => {
    clearTimeout(sleep);
    if (document.hidden) {
      sleep = window.setTimeout(() => {
        close();
        connection.value = { is: 'asleep' };
      }, hiddenMax);
    } else if (!source) {
      connect();
    }
  });
}

function connect(): void {
  close();
  if (!isAdmitted.peek()) return;
  heard = performance.now();
  const own = source = new AbortController();
  read(own.signal).catch(() => {}).finally(() => { if (source === own) lose(); });
}

/**
 * Reads the server-sent events as they come, many at a time. An EventSource would wake the page for each of them, some hundred
 * times a second.
 */
async function read(signal: AbortSignal): Promise<void> {
  const response = await ask('dashboard/stream', { headers: { Accept: 'text/event-stream' }, signal, timeout: Infinity });
  if (!response.body) return;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const { done, value } = await reader.read();
    if (done || signal.aborted) return;
    heard = performance.now();
    const lines = (rest + value).split('\n');
    rest = lines.pop() as string;
    const events = lines.flatMap((line) => (line.startsWith(dataMark) && readLine(line.slice(dataMark.length))) || []);
    if (events.length === 0) continue;
    if (connection.value.is !== 'open') connection.value = { is: 'open' };
    // What goes wrong there is no fault of the connection.
    queueMicrotask(() => { for (const listener of listeners) listener(events); });
  }
}

let looked = Date.now();
/** Until then the end of the connection is put down to sleep, once. */
let drowsyUntil = 0;

function watch(): void {
  if (hasSlept()) wake();
  else if (source && performance.now() - heard > silenceMax) lose();
  else if (source && performance.now() - heard > suspectAfter) void tryOtherMembers();
}

async function tryOtherMembers(): Promise<void> {
  if (!await failOver()) return;
  connection.value = { is: 'connecting' };
  connect();
}

function hasSlept(): boolean {
  const before = looked;
  looked = Date.now();
  return Math.abs(looked - before) > sleptMin;
}

/** What came meanwhile may still wait to be read. */
function wake(): void {
  heard = performance.now();
  drowsyUntil = heard + 2 * silenceMax;
}

function lose(): void {
  if (hasSlept()) wake();
  if (performance.now() < drowsyUntil) {
    drowsyUntil = 0;
    connection.value = { is: 'connecting' };
    connect();
    return;
  }
  close();
  if (connection.value.is !== 'lost') connection.value = { is: 'lost', since: Date.now() - (performance.now() - heard) };
  clearTimeout(retry);
  retry = window.setTimeout(() => { if (!document.hidden) connect(); }, retryPause);
  void tryOtherMembers();
}

function close(): void {
  clearTimeout(retry);
  source?.abort();
  source = null;
}
