import { isAdmin } from '../../auth/session';
import { ask, askJson, Refusal } from '../../node';
import { bytesOf, endOfPrefix, fromBase64, toBase64, toBase64Url, type Key } from './bytes';
import { behind, flatPage, folderKeysMax, isMatch, levelRow, type KeyRow, type LevelItem, type Page, type Row } from './folders';
import { problemOf } from './trouble';

// Reads go through etcd's JSON interface: it begins at any key and tells of leases. Writes go to /v1/kv, which says what
// became of them; where a key has a lease, a transaction keeps it.

export const rowsMax = 50;
/** One page of a search reads at most 100,000 keys, in responses of at most 4 MiB. */
const searchBatch = 5000;
const searchRequestsMax = 20;

/** Bytes of keys and values are base64 in JSON, long numbers are strings. */
interface WireRow {
  key: string;
  value?: string;
  create_revision: string;
  mod_revision: string;
  version: string;
  lease?: string;
}

interface RangeAnswer {
  header: { revision: string };
  kvs?: WireRow[];
  count?: string;
}

export interface Entry extends KeyRow {
  value: Uint8Array<ArrayBuffer>;
}

export interface Found {
  /** Null when there is no such key at that revision. */
  entry: Entry | null;
  /** Of the whole key space. */
  revision: number;
}

function rowOf(row: WireRow): KeyRow {
  return {
    key: fromBase64(row.key), createRevision: Number(row.create_revision), modRevision: Number(row.mod_revision),
    version: Number(row.version), lease: row.lease ?? '0',
  };
}

function entryOf(row: WireRow): Entry {
  return { ...rowOf(row), value: bytesOf(fromBase64(row.value ?? '')) };
}

/** Milliseconds; a large store on a busy machine takes its time to count. */
const readTimeout = 30_000;

function range(question: Record<string, unknown>, signal?: AbortSignal): Promise<RangeAnswer> {
  return askJson<RangeAnswer>('v3/kv/range', { method: 'POST', body: question, signal, timeout: readTimeout });
}

export interface Listing extends Page {
  revision: number;
  /** The newest revision that a watch has told of since. */
  told?: number;
  /** Keys that begin with the prefix. */
  count: number;
  /** There are more than these: what is not shown is not counted. */
  isMore: boolean;
  /** How many keys a search has examined for this page. */
  searched?: number;
}

export interface Place {
  prefix: Key;
  /** Where the page begins; the prefix itself for the first one. */
  from: Key;
  hasFolders: boolean;
  /** As it was then; 0 for now. */
  at: number;
  /** Lists only keys that contain this text behind the prefix. */
  contains?: string;
}

/** One page of a prefix, all of it at one revision. Nothing is loaded that is not on it. */
export function list(place: Place, signal?: AbortSignal): Promise<Listing> {
  if (place.contains) return search(place, signal);
  // etcd's API refuses a range that is only partly readable; /v1/kv returns the readable part.
  return place.hasFolders || !isAdmin.peek() ? listLevel(place, signal) : listAll(place, signal);
}

async function listLevel({ prefix, from, at, hasFolders }: Place, signal?: AbortSignal): Promise<Listing> {
  const query = `${hasFolders ? 'delimiter=/&' : ''}keysOnly&limit=${rowsMax}&prefix=${percent(prefix)}&from=${percent(from)}${at > 0 ? `&at=${at}` : ''}`;
  const answer = await listPage(query, signal);
  const rows = answer.items.map(levelRow);
  const last = rows.at(-1);
  const next = answer.next !== null && last ? behind(last) : null;
  const counts = rows.map((row) => row.kind === 'folder' ? row.count ?? 0 : 1);
  return {
    rows, next, revision: answer.revision, count: counts.reduce((sum, one) => sum + one, 0),
    isMore: next !== null || from > prefix || counts.some((one) => one >= folderKeysMax),
  };
}

/** The store has no index of substrings, so the names are read in order. The next page continues where this one stops. */
async function search(place: Place, signal?: AbortSignal): Promise<Listing> {
  const rows: Row[] = [];
  let position = `from=${percent(place.from)}`;
  let searched = 0;
  for (let request = 1; ; request++) {
    const { revision, items, next } = await listPage(`keysOnly&limit=${searchBatch}&prefix=${percent(place.prefix)}&${position}`, signal);
    const page = (from: Key | null): Listing => ({ rows, next: from, revision, count: rows.length, isMore: false, searched });
    const batch = items.map(levelRow);
    for (const row of batch) {
      if (isMatch(place, row.key)) {
        if (rows.length === rowsMax) return page(row.key);
        rows.push(row);
      }
      searched++;
    }
    const last = batch.at(-1);
    if (next === null || !last) return page(null);
    if (request === searchRequestsMax) return page(behind(last));
    position = `cursor=${encodeURIComponent(next)}`;
  }
}

function listPage(query: string, signal?: AbortSignal): Promise<{ revision: number; items: LevelItem[]; next: string | null }> {
  return askJson(`v1/kv?${query}`, { signal, timeout: readTimeout });
}

/** Reads every key under the prefix, which listing a folder avoids. */
export async function countKeys(prefix: Key, at: number, signal?: AbortSignal): Promise<number> {
  return (await askJson<{ count: number }>(`v1/kv?countOnly&prefix=${percent(prefix)}&at=${at}`, { signal, timeout: readTimeout })).count;
}

/** A larger store is counted only on request. */
const countedKeysMax = 1_000_000;
/** More keys under a prefix are not read to find its folders. */
const surveyedKeysMax = 50_000;
const surveyedFoldersMax = 20;

/** What one page does not show. */
export interface Survey {
  total: number;
  /** The first folders after the page. */
  folders: Key[];
}

/** Null where it would take too long. */
export async function survey(prefix: Key, { revision, next }: Listing, wantsFolders: boolean, signal: AbortSignal): Promise<Survey | null> {
  const { status } = await askJson<{ status?: { keys?: number } }>('', { signal });
  if ((status?.keys ?? Infinity) > countedKeysMax) return null;
  const total = await countKeys(prefix, revision, signal);
  const folders: Key[] = [];
  let position = wantsFolders && next !== null && total <= surveyedKeysMax ? `from=${percent(next)}&at=${revision}` : null;
  while (position !== null && folders.length < surveyedFoldersMax) {
    const page = await listPage(`delimiter=/&keysOnly&limit=${searchBatch}&prefix=${percent(prefix)}&${position}`, signal);
    folders.push(...page.items.map(levelRow).filter((row) => row.kind === 'folder').map((row) => row.key));
    position = page.next === null ? null : `cursor=${encodeURIComponent(page.next)}`;
  }
  return { total, folders: folders.slice(0, surveyedFoldersMax) };
}

function percent(key: Key): string {
  return Array.from(key, (letter) => `%${letter.charCodeAt(0).toString(16).padStart(2, '0')}`).join('');
}

/** Each key under the prefix is counted once: those before the page by a question of their own, the others with the page. */
async function listAll({ prefix, from, at }: Place, signal?: AbortSignal): Promise<Listing> {
  const [first, end] = [toBase64(from || '\0'), toBase64(endOfPrefix(prefix))];
  const before = from > prefix
    ? await range({ key: toBase64(prefix || '\0'), range_end: first, count_only: true, ...(at > 0 && { revision: at }) }, signal)
    : null;
  // This node has answered at this revision: it has it, and needs to ask nobody about it again.
  const asOf = { revision: at || Number(before?.header.revision ?? 0), serializable: before !== null };
  const answer = await range({ key: first, range_end: end, limit: rowsMax + 1, keys_only: true, ...asOf }, signal);
  return {
    ...flatPage((answer.kvs ?? []).map(rowOf), rowsMax), revision: asOf.revision || Number(answer.header.revision),
    count: Number(before?.count ?? 0) + Number(answer.count ?? 0), isMore: false,
  };
}

/** A key as it is, or as it was at a revision. */
export async function read(key: Key, at = 0, signal?: AbortSignal): Promise<Found> {
  const answer = await range({ key: toBase64(key), ...(at > 0 && { revision: at }) }, signal);
  const row = answer.kvs?.[0];
  return { entry: row ? entryOf(row) : null, revision: Number(answer.header.revision) };
}

/** Like `read`, but null if that revision is compacted. */
export async function readAt(key: Key, revision: number, signal: AbortSignal): Promise<Found | null> {
  try {
    return await read(key, revision, signal);
  } catch (error) {
    if (problemOf(error) === 'compacted') return null;
    throw error;
  }
}

/** Seconds that a lease has left, or null when it is gone. */
export async function leaseLeft(lease: string, signal?: AbortSignal): Promise<{ left: number; granted: number } | null> {
  const answer = await askJson<{ TTL?: string; grantedTTL?: string }>('v3/lease/timetolive', { method: 'POST', body: { ID: lease }, signal });
  const left = Number(answer.TTL ?? 0);
  return left < 0 ? null : { left, granted: Number(answer.grantedTTL ?? 0) };
}

export type Written = { is: 'written' } | { is: 'conflict'; theirs: Found };

/**
 * Writes over exactly the version that the person has seen: modRevision, or 0 for a key that is not there. When somebody was
 * faster nothing changes, and theirs is what is there now.
 */
export async function write(key: Key, value: Uint8Array<ArrayBuffer>, modRevision: number, lease = '0'): Promise<Written> {
  const isDone = lease === '0' ? await put(key, value, modRevision) : await putWithLease(key, value, modRevision, lease);
  return isDone ? { is: 'written' } : { is: 'conflict', theirs: await read(key) };
}

async function put(key: Key, value: Uint8Array<ArrayBuffer>, modRevision: number): Promise<boolean> {
  return unlessChanged(ask(pathOf(key), { method: 'PUT', body: value, headers: conditionOf(modRevision), timeout: 30_000 }));
}

async function putWithLease(key: Key, value: Uint8Array<ArrayBuffer>, modRevision: number, lease: string): Promise<boolean> {
  const answer = await askJson<{ succeeded?: boolean }>('v3/kv/txn', {
    method: 'POST', timeout: 30_000,
    body: {
      compare: [{ key: toBase64(key), target: 'MOD', result: 'EQUAL', mod_revision: modRevision }],
      success: [{ request_put: { key: toBase64(key), value: toBase64(latin(value)), lease } }],
    },
  });
  return answer.succeeded ?? false;
}

function latin(value: Uint8Array): string {
  let text = '';
  for (let at = 0; at < value.length; at += 0x8000) text += String.fromCharCode(...value.subarray(at, at + 0x8000));
  return text;
}

/** Deletes the version that the person has seen; false when it has changed since. */
export function remove(key: Key, modRevision: number): Promise<boolean> {
  return unlessChanged(ask(pathOf(key), { method: 'DELETE', headers: conditionOf(modRevision) }));
}

async function unlessChanged(answer: Promise<Response>): Promise<boolean> {
  try {
    await answer;
    return true;
  } catch (error) {
    if (problemOf(error) === 'precondition-failed' || (error instanceof Refusal && error.status === 412)) return false;
    throw error;
  }
}

function pathOf(key: Key): string {
  return `v1/kv/${toBase64Url(key)}?keyEncoding=base64url`;
}

function conditionOf(modRevision: number): Record<string, string> {
  return modRevision === 0 ? { 'If-None-Match': '*' } : { 'If-Match': `"${modRevision}"` };
}

export function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, index) => byte === b[index]);
}
