import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { NoRecording, packRecording, readFile, readRecording, writeRecording } from '../src/recording/file';
import { readLine, type RecordedEvent } from '../src/recording/format';

const header = '{"kvorum":"recording","version":1,"source":"simulator","title":"seed 7"}\n';
const line = '{"t":1,"n":"n1","i":1,"k":"note","text":"begins"}\n';

/** In parts of a few bytes, as a network or a disk may give them. */
async function read(text: string, partBytes = 7) {
  const bytes = new TextEncoder().encode(text);
  const events: RecordedEvent[] = [];
  let at = 0;
  const stream = new ReadableStream<Uint8Array>({
    pull(controller) {
      if (at >= bytes.length) controller.close();
      else controller.enqueue(bytes.slice(at, at += partBytes));
    },
  });
  const reading = await readRecording(stream, (part) => events.push(...part));
  return { ...reading, all: events };
}

describe('a file', () => {
  test('is read as it was written, also where letters take several bytes', async () => {
    const events = [readLine(line), readLine('{"t":2,"n":"n2","i":1,"k":"note","text":"→ größer 🙂"}')] as RecordedEvent[];
    const text = writeRecording(events, { version: 1, source: 'cluster', title: 'ours' }).join('');
    const reading = await read(text);
    expect(reading).toMatchObject({ header: { source: 'cluster', title: 'ours' }, events: 2, problems: [], all: events });
  });

  test('that was cut off is shown up to there, and says so', async () => {
    const reading = await read(header + line + line.slice(0, 20));
    expect(reading.events).toBe(1);
    expect(reading.problems).toEqual(['It ends in the middle of line 3: the file is truncated. Everything before that is shown.']);
  });

  test('without a line feed at its end is whole', async () => {
    expect((await read(header + line.trimEnd())).problems).toEqual([]);
  });

  test('of a newer version is read as far as it is understood', async () => {
    const reading = await read(`${header.replace('"version":1', '"version":7')}${line}{"t":2,"n":"n1","i":2,"k":"telepathy"}\n`);
    expect(reading.events).toBe(1);
    expect(reading.problems).toEqual([
      'The file has format version 7; this page supports version 1 and shows what it understands.',
      '1 events of an unknown kind were skipped.',
    ]);
  });

  test('with damaged lines says which', async () => {
    expect((await read(`${header}{"t":\n${line}rubbish\n${line}`)).problems).toEqual(['2 lines are damaged and were skipped; the first is line 2.']);
  });

  test('with more than a page can show is shortened or refused', async () => {
    const note = (fields: object) => `${JSON.stringify({ ...JSON.parse(line), ...fields })}\n`;
    const { all } = await read(header + note({ text: 'x'.repeat(3000) }) + note({ t: 1e18 }));
    expect(all).toMatchObject([{ text: `${'x'.repeat(2000)}…` }]);
    await expect(read(header + Array.from({ length: 101 }, (_, index) => note({ n: `n${index}` })).join(''))).rejects.toThrow('more than 100 nodes');
  });

  test.each([['', 'nothing'], ['{"a":1}\n', '“{"a":1}”'], ['\u0000PNG'.repeat(9), 'PNG']])('that is something else is refused in words: %j', async (text, found) => {
    await expect(read(text)).rejects.toThrow(NoRecording);
    await expect(read(text)).rejects.toThrow(found);
  });
});

describe('a saved file', () => {
  const events = Array.from({ length: 5000 }, (_, i) => readLine(`{"t":${i},"n":"n1","i":${i},"k":"note","text":"entry ${i}"}`) as RecordedEvent);
  const pack = () => packRecording(events, { version: 1, source: 'cluster', title: '' });

  test('is compressed, and read like an uncompressed one', async () => {
    const [packed, plain] = [await pack(), new Blob(writeRecording(events, { version: 1, source: 'cluster', title: '' }))];
    expect(packed.size).toBeLessThan(plain.size / 5);
    await Promise.all([packed, plain].map(async (file) => {
      const all: RecordedEvent[] = [];
      expect((await readFile(file, (part) => all.push(...part))).problems).toEqual([]);
      expect(all).toEqual(events);
    }));
  });

  test('that is truncated is shown as far as it goes, and says so', async () => {
    const packed = await pack();
    const { problems } = await readFile(packed.slice(0, packed.size >> 1), () => {});
    expect(problems).toEqual([expect.stringMatching(/^The recording is truncated or damaged\. Its first \d+ lines are shown\.$/)]);
    await expect(readFile(packed.slice(0, 12), () => {})).rejects.toThrow('truncated or damaged');
  });

  test('with countless damaged lines is not read to its end', async () => {
    const { problems } = await readFile(new Blob([gzipSync(header + 'x\n'.repeat(1_000_000))]), () => {});
    expect(problems).toEqual(['1000 lines are damaged and were skipped; the first is line 2.', 'Reading stopped at line 1001.']);
  });

  test('is not confused with another compressed file', async () => {
    await expect(readFile(new Blob([gzipSync('<html>')]), () => {})).rejects.toThrow('not a recording');
  });
});

describe('an event', () => {
  test.each([
    'null', '[]', '7', '{}', '{"k":"note"}', '{"t":"soon","k":"note","text":""}', '{"t":1,"k":"fault","id":1}', '{"t":1,"k":"__proto__"}',
    '{"t":1,"k":"constructor"}', '{"t":1,"n":"n1","k":"findings","findings":{}}',
  ])('that lacks what it needs is none: %s', (text) => expect(readLine(text)).toBeNull());

  test('loses fields of another shape than expected, and keeps the rest', () => {
    expect(readLine('{"t":1,"n":"n1","i":2,"k":"state","term":"x","vote":null,"commit":3,"log":[[1,1,"put a"],[2],"x"],"peers":{"n2":{"match":1,"next":2},"n3":7}}'))
      .toEqual({ t: 1, n: 'n1', i: 2, k: 'state', vote: null, commit: 3, log: [[1, 1, 'put a']], peers: { n2: { match: 1, next: 2 } } });
  });
});
