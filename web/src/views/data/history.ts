import { timeOfDay } from '../../recording/words';
import type { Entry, Found } from './store';

/** How a walk back through the versions of a key ended, or that it can go on. */
export type Ending =
  | { is: 'open'; before: number }
  /** The key was created here; it may have lived before, and been deleted. */
  | { is: 'created'; at: number }
  /** The key was created here, and was not deleted earlier. History before `compacted` is gone; 0 if none is. */
  | { is: 'first'; at: number; compacted: number }
  /** Older versions are forgotten. */
  | { is: 'compacted'; before: number };

export interface History {
  /** Newest first. */
  versions: Entry[];
  /** The revisions that deleted the key, newest first. */
  deletions: number[];
  ending: Ending;
}

/** The result of a search for the last deletion of a key. */
export interface Deletion {
  /** Null if the history has none. */
  revision: number | null;
  /** The revision at which the search began, because earlier ones are compacted; 0 if none is. */
  compacted: number;
}

/**
 * Walks back from a version, one question for each older one, at most `versionsMax` of them. `readAt` answers the key as it was
 * at a revision, or null when compaction has removed what was then.
 */
export async function walkBack(
  readAt: (revision: number) => Promise<Found | null>, from: Entry, versionsMax: number,
): Promise<Omit<History, 'deletions'>> {
  const versions: Entry[] = [];
  let newest = from;
  while (versions.length < versionsMax) {
    if (newest.version === 1) return { versions, ending: { is: 'created', at: newest.createRevision } };
    const found = await readAt(newest.modRevision - 1);
    if (!found?.entry) return { versions, ending: { is: 'compacted', before: newest.modRevision } };
    newest = found.entry;
    versions.push(newest);
  }
  return { versions, ending: newest.version === 1 ? { is: 'created', at: newest.createRevision } : { is: 'open', before: newest.modRevision } };
}

/** Continues a history that ends at a creation, with the deletion before it and one step of the earlier versions. */
export async function crossDeletion(
  readAt: (revision: number) => Promise<Found | null>, deletion: Deletion, known: History, stepFor: (entry: Entry) => number,
): Promise<History> {
  const { revision, compacted } = deletion;
  if (revision === null) return { ...known, ending: { is: 'first', at: (known.versions.at(-1) as Entry).createRevision, compacted } };
  const deletions = [...known.deletions, revision];
  const last = (await readAt(revision - 1))?.entry;
  if (!last) return { ...known, deletions, ending: { is: 'compacted', before: revision } };
  const older = await walkBack(readAt, last, stepFor(last));
  return { versions: [...known.versions, last, ...older.versions], deletions, ending: older.ending };
}

/** The response of `/v1/revision`. */
export interface RevisionTime {
  revision: number;
  time: string;
  exact: boolean;
}

/** "13:05:09" today, "2030-01-02 13:05:09" on other days, in local time; "before …" if only a bound is known. */
export function writtenWords({ time, exact }: RevisionTime, now: number): string {
  const date = new Date(time);
  const day = [date.getFullYear(), date.getMonth() + 1, date.getDate()].map((part) => String(part).padStart(2, '0')).join('-');
  const isToday = date.toDateString() === new Date(now).toDateString();
  return `${exact ? '' : 'before '}${isToday ? '' : `${day} `}${timeOfDay(date.getTime())}`;
}
