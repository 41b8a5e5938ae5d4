import { fromBase64, type Key } from './bytes';
import { isMatch, type Row } from './folders';
import type { Listing, Place } from './store';

/** What a watcher is told of a key. */
export interface Change {
  key: Key;
  isDelete: boolean;
  revision: number;
  createRevision: number;
  version: number;
  lease: string;
  /** In base64, as it came: only what is shown is decoded. */
  value: string;
}

export type Told =
  | { is: 'changes'; changes: Change[]; revision: number }
  /** The watch has begun, on a node at this revision. */
  | { is: 'created'; revision: number }
  /** All is told up to here. */
  | { is: 'progress'; revision: number }
  /** It cannot go on from where it was asked to: history begins later. */
  | { is: 'compacted'; revision: number }
  | { is: 'refused'; why: string };

interface Line {
  result?: {
    header?: { revision?: string };
    created?: boolean;
    canceled?: boolean;
    cancel_reason?: string;
    compact_revision?: string;
    events?: { type?: string; kv: { key: string; value?: string; mod_revision: string; create_revision?: string; version?: string; lease?: string } }[];
  };
  error?: { message?: string };
}

/** One line of a watch stream. */
export function readTold(text: string): Told {
  const line = JSON.parse(text) as Line;
  const revision = Number(line.result?.header?.revision ?? 0);
  if (line.error || !line.result) return { is: 'refused', why: line.error?.message ?? 'The node ended the watch.' };
  if (line.result.canceled) {
    const compacted = Number(line.result.compact_revision ?? 0);
    return compacted > 0 ? { is: 'compacted', revision: compacted } : { is: 'refused', why: line.result.cancel_reason || 'The node ended the watch.' };
  }
  if (!line.result.events?.length) return { is: line.result.created ? 'created' : 'progress', revision };
  return {
    is: 'changes', revision,
    changes: line.result.events.map(({ type, kv }) => ({
      key: fromBase64(kv.key), isDelete: type === 'DELETE', revision: Number(kv.mod_revision), createRevision: Number(kv.create_revision ?? 0),
      version: Number(kv.version ?? 0), lease: kv.lease ?? '0', value: kv.value ?? '',
    })),
  };
}

/** Rows that a page may grow to while it is watched; what comes later in order goes to the next page. */
const watchedRowsMax = 100;

/** A page after a change. */
export function withChange(before: Listing, place: Place, change: Change): Listing {
  const { key } = change;
  if (!key.startsWith(place.prefix) || !isMatch(place, key) || change.revision <= before.revision) return before;
  const listing = { ...before, told: change.revision };
  const isNew = !change.isDelete && change.version === 1;
  const count = listing.count + (isNew ? 1 : change.isDelete ? -1 : 0);
  const slash = place.hasFolders ? key.indexOf('/', place.prefix.length) : -1;
  const name = slash < 0 ? key : key.slice(0, slash + 1);
  if (name < place.from || (listing.next !== null && name >= listing.next)) return { ...listing, count };
  const rows = [...listing.rows];
  let at = rows.findIndex((row) => row.key >= name);
  if (at < 0) at = rows.length;
  const old = rows[at]?.key === name ? rows[at] : undefined;
  if (change.isDelete) {
    if (old?.kind === 'folder' && old.count !== null) rows[at] = { ...old, count: Math.max(0, old.count - 1) };
    if (old?.kind === 'key') rows[at] = { ...old, isGone: true, modRevision: change.revision };
    return { ...listing, rows, count };
  }
  const row: Row = slash >= 0
    ? { kind: 'folder', key: name, count: (old?.kind === 'folder' ? old.count ?? 0 : 0) + (isNew ? 1 : 0) }
    : { kind: 'key', key, createRevision: change.createRevision, modRevision: change.revision, version: change.version, lease: change.lease };
  rows.splice(at, old ? 1 : 0, row);
  const over = rows.length > watchedRowsMax ? rows.splice(watchedRowsMax) : [];
  return { ...listing, rows, count, next: over[0]?.key ?? listing.next };
}

/** The row under which a change is seen on a page. */
export function rowKeyOf(place: Place, key: Key): Key {
  const slash = place.hasFolders ? key.indexOf('/', place.prefix.length) : -1;
  return slash < 0 ? key : key.slice(0, slash + 1);
}
