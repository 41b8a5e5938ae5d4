import { signal } from '@preact/signals';
import { recall, recent } from '../../live';
import { packRecording, readFile } from '../../recording/file';
import { versionMax, type Header } from '../../recording/format';
import { Recording } from '../../recording/recording';
import { count } from '../../recording/words';

/** What the time view shows: the living cluster, or a file. */
export interface Source {
  recording: Recording;
  isLive: boolean;
  header: Header;
  name: string;
  /** What could not be read, in words. */
  problems: string[];
}

const live: Source = {
  recording: recent, isLive: true, header: { version: versionMax, source: 'cluster', title: '' }, name: '', problems: [],
};

export const source = signal<Source>(live);
/** What is being read just now, in words; empty when nothing is. */
export const isReading = signal('');

let recalled = 0;
/** A recording that was asked for a moment ago is not asked for again: the stream has told the rest. */
const recallPause = 60_000;

let reading: Promise<string> | null = null;

/**
 * Fetches what happened before this page was opened, or while it slept; whoever asks meanwhile waits for the same. Returns why that
 * failed, or nothing.
 * @param since What was fetched after this is new enough.
 */
export function recallLive(since = Date.now() - recallPause): Promise<string> {
  return reading ??= readPast(since).finally(() => { reading = null; });
}

async function readPast(since: number): Promise<string> {
  if (recalled >= since) return '';
  recalled = Date.now();
  let problem = '';
  isReading.value = 'Loading earlier events';
  try {
    const problems = await recall((bytes) => { isReading.value = `Loading earlier events: ${megabytes(bytes)}`; });
    live.problems = problems;
  } catch (error) {
    recalled = 0;
    problem = (error as Error).message;
    live.problems = [`Events from before this page was opened could not be loaded: ${problem}`];
  }
  isReading.value = '';
  if (source.value.isLive) source.value = { ...live };
  return problem;
}

export async function openFile(file: File): Promise<void> {
  const recording = new Recording();
  isReading.value = `Reading ${file.name}`;
  try {
    const { header, problems, events } = await readFile(file, (part) => recording.add(part), (share) => {
      isReading.value = `Reading ${file.name}: ${Math.round(100 * share)} %`;
    });
    if (events === 0) throw new Error(`${file.name} has a header but no event that can be read.`);
    if (recording.dropped > 0) {
      problems.push(`The file is too long to show in full: ${count(recording.dropped)} events were left out, the oldest messages first.`);
    }
    source.value = { recording, isLive: false, header, name: file.name, problems };
  } finally {
    isReading.value = '';
  }
}

export function closeFile(): void {
  source.value = { ...live };
}

export async function saveFile({ recording, header, name }: Source): Promise<void> {
  const blob = await packRecording(recording, { ...header, version: versionMax });
  const link = document.createElement('a');
  link.href = URL.createObjectURL(blob);
  link.download = `${name.replace(/\.gz$/i, '') || `kvorum-${new Date().toISOString().slice(0, 19).replace(/:/g, '-')}.jsonl`}.gz`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}
