/** A line of two texts laid over each other. */
export interface DiffLine {
  kind: 'same' | 'gone' | 'new';
  text: string;
  /** What differs within the line from its counterpart, as [from, to); the whole line when it has none. */
  mark?: [number, number];
}

/** Above this many differences the middle is shown as replaced as a whole: exact, only less fine. */
const differencesMax = 600;
/** A mark grows by at most this much to cover a word, so that a change inside a long token can still be found. */
const wordLengthMax = 40;

/** The shortest way from one text to another (Myers, "An O(ND) Difference Algorithm", 1986), line by line. */
export function diffLines(before: readonly string[], after: readonly string[]): DiffLine[] {
  let head = 0;
  while (head < before.length && head < after.length && before[head] === after[head]) head++;
  let tail = 0;
  while (tail < before.length - head && tail < after.length - head
    && before[before.length - 1 - tail] === after[after.length - 1 - tail]) tail++;
  const same = (lines: readonly string[]) => lines.map((text): DiffLine => ({ kind: 'same', text }));
  const middle = shortest(before.slice(head, before.length - tail), after.slice(head, after.length - tail));
  return [...same(before.slice(0, head)), ...withMarks(middle), ...same(before.slice(before.length - tail))];
}

function shortest(a: readonly string[], b: readonly string[]): DiffLine[] {
  const replaced = () => [...a.map(gone), ...b.map(come)];
  if (a.length === 0 || b.length === 0) return replaced();
  const max = Math.min(a.length + b.length, differencesMax);
  const furthest = new Int32Array(2 * max + 3);
  const trace: Int32Array[] = [];
  for (let d = 0; d <= max; d++) {
    trace.push(furthest.slice(max + 1 - d - 1, max + 1 + d + 2));
    for (let k = -d; k <= d; k += 2) {
      const isDown = k === -d || (k !== d && at(furthest, max + k) < at(furthest, max + k + 2));
      let x = isDown ? at(furthest, max + k + 2) : at(furthest, max + k) + 1;
      while (x < a.length && x - k < b.length && a[x] === b[x - k]) x++;
      furthest[max + 1 + k] = x;
      if (x >= a.length && x - k >= b.length) return walkBack(a, b, trace);
    }
  }
  return replaced();
}

function walkBack(a: readonly string[], b: readonly string[], trace: Int32Array[]): DiffLine[] {
  const lines: DiffLine[] = [];
  let x = a.length;
  let y = b.length;
  for (let d = trace.length - 1; d > 0; d--) {
    // Holds the diagonals -d-1 to d+1.
    const furthest = trace[d] as Int32Array;
    const k = x - y;
    const isDown = k === -d || (k !== d && at(furthest, k - 1 + d + 1) < at(furthest, k + 1 + d + 1));
    const fromK = isDown ? k + 1 : k - 1;
    const fromX = at(furthest, fromK + d + 1);
    const fromY = fromX - fromK;
    while (x > fromX && y > fromY && x > 0 && y > 0 && a[x - 1] === b[y - 1]) {
      lines.push({ kind: 'same', text: a[--x] as string });
      y--;
    }
    if (isDown) lines.push(come(b[--y] as string));
    else lines.push(gone(a[--x] as string));
  }
  while (x > 0) lines.push({ kind: 'same', text: a[--x] as string });
  return lines.reverse();
}

function at(array: Int32Array, index: number): number {
  return array[index] as number;
}

function gone(text: string): DiffLine {
  return { kind: 'gone', text };
}

function come(text: string): DiffLine {
  return { kind: 'new', text };
}

/** Puts what goes before what comes, and marks what differs where a line became another one. */
function withMarks(lines: DiffLine[]): DiffLine[] {
  const result: DiffLine[] = [];
  for (let from = 0; from < lines.length;) {
    if ((lines[from] as DiffLine).kind === 'same') {
      result.push(lines[from++] as DiffLine);
      continue;
    }
    let to = from;
    while (to < lines.length && (lines[to] as DiffLine).kind !== 'same') to++;
    const old = lines.slice(from, to).filter((line) => line.kind === 'gone');
    const young = lines.slice(from, to).filter((line) => line.kind === 'new');
    if (old.length === young.length) old.forEach((line, index) => markDifference(line, young[index] as DiffLine));
    // One by one: a call takes no more than some ten thousand arguments.
    for (const line of old) result.push(line);
    for (const line of young) result.push(line);
    from = to;
  }
  return result;
}

function markDifference(a: DiffLine, b: DiffLine): void {
  let head = 0;
  while (head < a.text.length && a.text[head] === b.text[head]) head++;
  let tail = 0;
  while (tail < a.text.length - head && tail < b.text.length - head && a.text.at(-1 - tail) === b.text.at(-1 - tail)) tail++;
  // Two lines that share next to nothing are simply two lines.
  if ((head + tail) * 3 < Math.max(a.text.length, b.text.length)) return;
  // Whole words are easier to compare than their ends.
  const isInWord = (text: string, at: number) => /\w/.test(text[at - 1] ?? '') && /\w/.test(text[at] ?? '');
  const [headMin, tailMin] = [Math.max(0, head - wordLengthMax), Math.max(0, tail - wordLengthMax)];
  while (head > headMin && (isInWord(a.text, head) || isInWord(b.text, head))) head--;
  while (tail > tailMin && (isInWord(a.text, a.text.length - tail) || isInWord(b.text, b.text.length - tail))) tail--;
  a.mark = [head, a.text.length - tail];
  b.mark = [head, b.text.length - tail];
}

/** Only what changed, with a few lines around it; a number stands for that many equal lines in between. */
export function withoutMiddle(lines: readonly DiffLine[], around = 3): (DiffLine | number)[] {
  const isNear = new Uint8Array(lines.length);
  lines.forEach((line, index) => {
    if (line.kind !== 'same') isNear.fill(1, Math.max(0, index - around), index + around + 1);
  });
  const result: (DiffLine | number)[] = [];
  for (let index = 0; index < lines.length;) {
    if (isNear[index]) {
      result.push(lines[index++] as DiffLine);
      continue;
    }
    const from = index;
    while (index < lines.length && !isNear[index]) index++;
    if (index - from === 1) result.push(lines[from] as DiffLine);
    else result.push(index - from);
  }
  return result;
}
