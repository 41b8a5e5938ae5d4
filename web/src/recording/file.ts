import { readEvent, readHeader, versionMax, type Header, type RecordedEvent } from './format';

/** A line that is longer than this is no event; reading ends there. */
const lineCharactersMax = 4 * 1024 * 1024;
/** Bounds the work for a small file that expands enormously. */
const unpackedBytesMax = 2 ** 30;
/** Reading ends after this many lines that are not JSON: a small compressed file can hold millions. */
const damagedLinesMax = 1000;
/** The picture draws a link for each pair of nodes. */
const nodesMax = 100;
const gzipMagic = 0x1f8b;
/** Events are handed on in parts of this size. */
const partEvents = 100_000;

export interface Reading {
  header: Header;
  events: number;
  /** What could not be read, in words for people. */
  problems: string[];
}

/** Says why a file cannot be shown at all. */
export class NoRecording extends Error {}

/** Reads a recording file, compressed with gzip or not. `progress` gets the share of it that has been read. */
export async function readFile(file: Blob, take: (events: RecordedEvent[]) => void, progress?: (share: number) => void): Promise<Reading> {
  const isPacked = file.size >= 2 && new DataView(await file.slice(0, 2).arrayBuffer()).getUint16(0) === gzipMagic;
  const bytes = file.stream().pipeThrough(counter((count) => progress?.(count / file.size)));
  if (!isPacked) return readRecording(bytes, take);
  let unpacked = 0;
  const reading = await readRecording(bytes.pipeThrough(new DecompressionStream('gzip')).pipeThrough(counter((count) => {
    unpacked = count;
    if (count > unpackedBytesMax) throw new Error('Too large.');
  })), take);
  return unpacked > unpackedBytesMax ? { ...reading, problems: ['The file expands to more than 1 GiB. Only its beginning is shown.'] } : reading;
}

/** A file that `readFile` reads. */
export function packRecording(events: Iterable<RecordedEvent>, header: Header): Promise<Blob> {
  const packed = new Blob(writeRecording(events, header)).stream().pipeThrough(new CompressionStream('gzip'));
  return new Response(packed, { headers: { 'Content-Type': 'application/gzip' } }).blob();
}

function counter(onCount: (bytes: number) => void): TransformStream<Uint8Array<ArrayBuffer>, Uint8Array<ArrayBuffer>> {
  let count = 0;
  return new TransformStream({
    transform(part, controller) {
      onCount(count += part.length);
      controller.enqueue(part);
    },
  });
}

/** Reads a recording line by line; what is readable is handed on, the rest told in words. */
export async function readRecording(
  bytes: ReadableStream<Uint8Array>, take: (events: RecordedEvent[]) => void, progress?: (bytes: number) => void,
): Promise<Reading> {
  const reader = bytes.getReader();
  const decoder = new TextDecoder();
  const lines = new Lines(take);
  let rest = '';
  let count = 0;
  let wasCutOff = false;
  for (;;) {
    let part: ReadableStreamReadResult<Uint8Array>;
    try {
      part = await reader.read();
    } catch {
      wasCutOff = true;
      break;
    }
    if (part.done) break;
    count += part.value.length;
    const texts = (rest + decoder.decode(part.value, { stream: true })).split('\n');
    rest = texts.pop() ?? '';
    for (const text of texts) lines.add(text);
    progress?.(count);
    if (lines.isHopeless || rest.length > lineCharactersMax) {
      if (!lines.header) throw lines.none(rest);
      lines.tooLong = !lines.isHopeless;
      await reader.cancel();
      rest = '';
      break;
    }
  }
  rest += decoder.decode();
  return lines.end(rest, wasCutOff);
}

class Lines {
  header: Header | null = null;
  tooLong = false;
  private number = 0;
  private events: RecordedEvent[] = [];
  private total = 0;
  private damaged: number[] = [];
  private unknown = 0;
  private readonly nodes = new Set<string>();

  constructor(private readonly take: (events: RecordedEvent[]) => void) {}

  get isHopeless(): boolean {
    return this.damaged.length >= damagedLinesMax;
  }

  add(text: string): void {
    if (this.isHopeless) return;
    this.number++;
    if (text.trim() === '') return;
    if (!this.header) {
      this.header = readHeader(text);
      if (!this.header) throw this.none(text);
      return;
    }
    let value: unknown;
    try {
      value = JSON.parse(text);
    } catch {
      this.damaged.push(this.number);
      return;
    }
    const event = readEvent(value);
    if (!event) {
      this.unknown++;
      return;
    }
    if (event.n) this.nodes.add(event.n);
    if (event.k === 'state') for (const { name } of event.members ?? []) this.nodes.add(name);
    if (this.nodes.size > nodesMax) throw new NoRecording(`The recording names more than ${nodesMax} nodes, which is more than can be shown.`);
    if (this.events.push(event) >= partEvents) this.hand();
  }

  end(rest: string, wasCutOff: boolean): Reading {
    if (wasCutOff && !this.header) throw new NoRecording('The recording is truncated or damaged: nothing in it can be read.');
    const problems: string[] = [];
    let isTorn = false;
    if (rest.trim() !== '') {
      // A whole last line without its end is as good as any.
      const before = this.damaged.length;
      this.add(rest);
      if (this.damaged.length > before) {
        this.damaged.pop();
        isTorn = true;
      }
    }
    this.hand();
    if (!this.header) throw this.none('');
    const { version } = this.header;
    if (version > versionMax) {
      problems.push(`The file has format version ${version}; this page supports version ${versionMax} and shows what it understands.`);
    }
    if (wasCutOff) problems.push(`The recording is truncated or damaged. Its first ${this.number - Number(isTorn)} lines are shown.`);
    else if (isTorn) problems.push(`It ends in the middle of line ${this.number}: the file is truncated. Everything before that is shown.`);
    if (this.tooLong) problems.push(`Line ${this.number + 1} is longer than 4 MiB. Everything before it is shown.`);
    if (this.damaged.length > 0) {
      const first = this.damaged[0];
      problems.push(this.damaged.length === 1 ? `Line ${first} is damaged and was skipped.`
        : `${this.damaged.length} lines are damaged and were skipped; the first is line ${first}.`);
    }
    if (this.isHopeless) problems.push(`Reading stopped at line ${this.number}.`);
    if (this.unknown > 0) problems.push(`${this.unknown} events of an unknown kind were skipped.`);
    return { header: this.header, events: this.total, problems };
  }

  none(text: string): NoRecording {
    const found = text.trim() === '' ? 'nothing' : `“${text.trim().slice(0, 40)}”`;
    return new NoRecording(`This is not a recording: expected a first line with {"kvorum":"recording",…}, found ${found}.`);
  }

  private hand(): void {
    this.total += this.events.length;
    if (this.events.length > 0) this.take(this.events);
    this.events = [];
  }
}

/** The lines of a file that `readRecording` reads. */
export function writeRecording(events: Iterable<RecordedEvent>, header: Header): string[] {
  const lines = [`${JSON.stringify({ kvorum: 'recording', ...header })}\n`];
  for (const event of events) lines.push(`${JSON.stringify(event)}\n`);
  return lines;
}
