import { endOfPrefix, fromBase64, keyOfText, textOf, type Key } from './bytes';

/** What the store says of a key without its value. */
export interface KeyRow {
  key: Key;
  createRevision: number;
  modRevision: number;
  version: number;
  /** In decimal, as etcd's API takes it; 0 without one. */
  lease: string;
}

export type Row = (KeyRow & { kind: 'key'; /** Deleted while it was watched. */ isGone?: boolean }) | { kind: 'folder'; key: Key; count: number | null };

export interface Page {
  rows: Row[];
  /** Where the next page begins; null on the last one. */
  next: Key | null;
}

/** A folder's keys are counted up to this many. */
export const folderKeysMax = 1000;

/** What `/v1/kv?delimiter=/` answers: keys, and folders for all that share their next part up to a slash. */
export type LevelItem =
  | { key: string; keyEncoding: string; createRevision: number; modRevision: number; version: number; lease?: string }
  | { folder: string; folderEncoding: string; count: number };

export function levelRow(item: LevelItem): Row {
  if ('folder' in item) return { kind: 'folder', key: keyIn(item.folder, item.folderEncoding), count: item.count };
  const { createRevision, modRevision, version } = item;
  const lease = String(BigInt.asIntN(64, BigInt(`0x${item.lease ?? 0}`)));
  return { kind: 'key', key: keyIn(item.key, item.keyEncoding), createRevision, modRevision, version, lease };
}

function keyIn(text: string, encoding: string): Key {
  return encoding === 'base64' ? fromBase64(text) : keyOfText(text);
}

/** Whether a key belongs to the results of a search, which ignores case and Unicode composition. */
export function isMatch({ prefix, contains = '' }: { prefix: Key; contains?: string }, key: Key): boolean {
  if (contains === '') return true;
  const name = key.slice(prefix.length);
  const text = /[\x80-\xff]/.test(name) ? textOf(name) ?? name : name;
  return text.normalize().toLowerCase().includes(contains.normalize().toLowerCase());
}

/** Where a page goes on behind a row; null when nothing can come after it. */
export function behind(row: Row): Key | null {
  if (row.kind === 'key') return `${row.key}\0`;
  const end = endOfPrefix(row.key);
  return end === '\0' ? null : end;
}

/** A page of keys, of which one more was asked for than it has room for: with that the next one begins. */
export function flatPage(found: KeyRow[], rowsMax: number): Page {
  return { rows: found.slice(0, rowsMax).map((row): Row => ({ kind: 'key', ...row })), next: found[rowsMax]?.key ?? null };
}

/** The way to a prefix, as folders: each can be gone back to. What stands behind the last slash is a filter. */
export function stepsOf(prefix: Key): { steps: Key[]; filter: Key } {
  const steps: Key[] = [];
  for (let at = prefix.indexOf('/'); at >= 0; at = prefix.indexOf('/', at + 1)) steps.push(prefix.slice(0, at + 1));
  return { steps, filter: prefix.slice(steps.at(-1)?.length ?? 0) };
}
