import { askJson } from '../../node';
import type { Reader } from '../../ui/reader';
import { fromBase64, keyOfText, type Key } from '../data/bytes';
import type { RevisionTime } from '../data/history';

// The responses of /v1/locks, /v1/queues and /dashboard/backups.

export interface Listing<T> {
  time: string;
  items: T[];
  next: string | null;
}

export interface EncodedBytes {
  text: string;
  encoding: string;
  size: number;
}

export interface Lock {
  name: EncodedBytes;
  kind: string;
  count: number;
  partial: boolean;
  contenders: Contender[];
}

export interface Contender {
  id: string;
  state: 'holds' | 'waits' | 'unknown';
  asked: RevisionTime;
  since: RevisionTime;
  user: string | null;
  claim: { account: string | null; host: string | null; process: string | null; pid: number | null; time: string | null } | null;
  value: EncodedBytes | null;
}

export interface Queue {
  name: EncodedBytes;
  depth: number;
  taken: number;
  delayed: number;
  dead: number;
  partial: boolean;
  oldest: { since: RevisionTime; attempt: number; value: EncodedBytes } | null;
  /** The first dead letters. */
  letters: { id: EncodedBytes; since: RevisionTime; attempts: number | null; value: EncodedBytes; error?: string | null }[];
}

export interface ArchiveMoment {
  timeline: string;
  revision: number;
  time: string;
}

export interface Archive {
  node: string;
  location: string;
  is_writing: boolean;
  is_postponed?: boolean;
  revision: number | null;
  problem: string | null;
  newest?: ArchiveMoment;
  missing: { after: ArchiveMoment; reason: string }[];
  restore: string | null;
  list: string | null;
}

export interface Backup {
  node: string;
  directory: string;
  interval_seconds: number;
  file: string | null;
  /** Absent while there is no file. */
  size_bytes?: number;
  /** The file is no longer in the directory. */
  is_missing?: boolean;
  age_seconds: number | null;
  problem: string | null;
  restore: string | null;
}

export interface Backups {
  time: string;
  archive: Archive | null;
  backups: Backup[];
  silent: string[];
}

/** Every release puts the revision into the file's name. */
export const revisionOf = ({ file }: Backup): number => Number(/-r(\d+)\.db$/.exec(file ?? '')?.[1] ?? 0);

/** The backup with the most writes. A node that was cut off or wiped may have a younger one with fewer. */
export function bestBackup(backups: readonly Backup[]): Backup | undefined {
  return backups.filter((one) => one.file !== null && !one.is_missing)
    .sort((a, b) => revisionOf(b) - revisionOf(a) || timeOf(b).localeCompare(timeOf(a)))[0];
}

const timeOf = ({ file }: Backup): string => file?.split('-').at(-2) ?? '';

export const decode = ({ text, encoding }: EncodedBytes): Key => encoding === 'base64' ? fromBase64(text) : keyOfText(text);

/** Null for a name that a shell might change, or the command take for an option. */
export const requeueCommand = ({ text, encoding }: EncodedBytes): string | null =>
  encoding === 'utf-8' && /^[\w/][\w/.:@+-]*$/.test(text) ? `kvorum dead-letters requeue ${text} --all` : null;

const pauseMin = 3000;
/** A slow scan is repeated less often, so that an open page keeps a node busy for a twentieth of the time at most. */
const pausePerRead = 20;

/** Reads again and again while the page is visible. */
export const readOften = <T>(path: string): Reader<T> => async (show, signal) => {
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    let pause = pauseMin;
    if (isFirst || !document.hidden) {
      const began = performance.now();
      await askJson<T>(path, { signal }).then((found) => {
        pause = Math.max(pause, pausePerRead * (performance.now() - began));
        show({ found });
      }, (error: Error) => show({ problem: error.message }));
    }
    await new Promise((resolve) => setTimeout(resolve, Math.min(pause, 30_000)));
  }
};
