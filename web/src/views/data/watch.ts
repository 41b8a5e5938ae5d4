import { refreshIdentity } from '../../auth/session';
import { ask } from '../../node';
import { bytesOf, endOfPrefix, fromBase64, toBase64, type Key } from './bytes';
import { readTold, type Change } from './changes';
import type { Deletion } from './history';
import { readAt, type Entry } from './store';

const denied = 'Watching requires read access to every key under this prefix. Open a folder that your roles cover.';
const retryPause = 1000;
/** So long a node may take to tell what a key was. */
const lookMax = 30_000;
/** More than this in a second cannot be read by anybody, and would only warm the machine. */
const bytesPerSecondMax = 8_000_000;

export type WatchState =
  | { is: 'connecting' }
  | { is: 'live' }
  | { is: 'lost' }
  | { is: 'ended'; why: string };

export interface WatchOptions {
  prefix: Key;
  onChanges: (changes: Change[]) => void;
  onState: (state: WatchState) => void;
  /** Changes may have been missed, before it began or because compaction was faster: refresh. */
  onGap: () => void;
}

/** Hears of each change under a prefix, in order, over one connection that is opened again when it ends. Returns how to stop. */
export function watchPrefix(options: WatchOptions): () => void {
  const stop = new AbortController();
  void run(options, stop.signal);
  return () => stop.abort();
}

async function run(options: WatchOptions, signal: AbortSignal): Promise<void> {
  let next = 0; // Begins with what changes from now on.
  options.onState({ is: 'connecting' });
  while (!signal.aborted) {
    try {
      for await (const line of linesOf(await open(options.prefix, next, signal), bytesPerSecondMax)) {
        const told = readTold(line);
        if (told.is === 'refused') {
          if (!told.why.includes('invalid auth token')) {
            return options.onState({ is: 'ended', why: told.why.includes('permission denied') ? denied : told.why });
          }
          await refreshIdentity();
          break;
        }
        if (told.is === 'compacted') {
          next = told.revision;
          options.onGap();
          break;
        }
        if (told.is === 'created' && told.revision + 1 < next) {
          next = 0; // The cluster was restored or replaced, or this node lags: what is shown may be undone.
          break;
        }
        if (told.is === 'created' && next === 0) options.onGap();
        options.onState({ is: 'live' });
        if (told.is !== 'created') next = Math.max(next, told.revision + 1);
        if (told.is === 'changes') options.onChanges(told.changes);
      }
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof TooMuch) return options.onState({ is: 'ended', why: error.message });
    }
    if (signal.aborted) return;
    options.onState({ is: 'lost' });
    await new Promise((done) => setTimeout(done, retryPause));
  }
}

function open(prefix: Key, from: number, signal: AbortSignal): Promise<Response> {
  return send([{ create_request: { key: toBase64(prefix || '\0'), range_end: toBase64(endOfPrefix(prefix)), start_revision: from } }], signal);
}

/** The requests of a watch, one after the other in one body. */
function send(requests: object[], signal: AbortSignal): Promise<Response> {
  const body = requests.map((request) => JSON.stringify(request)).join('');
  return ask('v3/watch', { method: 'POST', body, signal, timeout: Infinity });
}

export interface Life {
  /** As it was last. */
  entry: Entry;
  /** The revision at which it was deleted. */
  ended: number;
}

/** What a key was before it was deleted, as far as history goes back; null when it has nothing of it. */
export async function lastLife(key: Key, signal: AbortSignal): Promise<Life | null> {
  const { revision } = await lastDeletion(key, Infinity, signal);
  if (revision === null) return null;
  const entry = (await readAt(key, revision - 1, signal))?.entry;
  return entry ? { entry, ended: revision } : null;
}

/** Finds the last deletion of a key up to a revision. Reads cannot find it, so a watch replays the key's history, without its values. */
export async function lastDeletion(key: Key, until: number, signal: AbortSignal): Promise<Deletion> {
  const patience = AbortSignal.any([signal, AbortSignal.timeout(lookMax)]);
  let compacted = 0;
  let revision: number | null = null;
  for (;;) {
    let isCompacted = false;
    const request = { key: toBase64(key), start_revision: compacted || 1, filters: ['NOPUT'] };
    // The node tells all there is, and then that it has.
    for await (const line of linesOf(await send([{ create_request: request }, { progress_request: {} }], patience))) {
      const told = readTold(line);
      if (told.is === 'refused') throw new Error(told.why);
      if (told.is === 'progress' && told.revision > 0) return { revision, compacted };
      if (told.is === 'compacted') {
        compacted = told.revision;
        revision = null;
        isCompacted = true;
        break;
      }
      if (told.is !== 'changes') continue;
      for (const change of told.changes) {
        if (change.revision > until) return { revision, compacted };
        revision = change.revision;
      }
    }
    if (!isCompacted) throw new Error('The node’s response ended early.');
  }
}

export function entryOf({ key, revision, createRevision, version, lease, value }: Change): Entry {
  return { key, createRevision, modRevision: revision, version, lease, value: bytesOf(fromBase64(value)) };
}

class TooMuch extends Error {}

export async function* linesOf(response: Response, bytesPerSecond = Infinity): AsyncGenerator<string> {
  const reader = (response.body as ReadableStream<Uint8Array>).getReader();
  const decoder = new TextDecoder();
  let parts: string[] = [];
  let second = 0;
  let bytes = 0;
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      const now = Math.floor(performance.now() / 1000);
      if (now !== second) [second, bytes] = [now, 0];
      bytes += value.length;
      if (bytes > bytesPerSecond) throw new TooMuch('There are too many changes to display. Choose a narrower prefix.');
      const lines = decoder.decode(value, { stream: true }).split('\n');
      parts.push(lines[0] as string);
      for (let index = 1; index < lines.length; index++) {
        const line = parts.join('');
        parts = [lines[index] as string];
        if (line) yield line;
      }
    }
  } finally {
    void reader.cancel().catch(() => {});
  }
}
