import { hex, textOf } from './bytes';

export type Form = 'list' | 'json' | 'text' | 'hex';

/** A value as people can read it. */
export interface Readable {
  /** What it can be shown as, the best first. */
  forms: Form[];
  /** Null when the bytes are no text. */
  text: string | null;
  /** A list of strings, as the keys API stores it. */
  list: string[] | null;
}

// Text has no controls but tabs and line ends; a few bytes that happen to be UTF-8 are still better seen as bytes.
const controls = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/;
/** Indentation grows with the square of the nesting depth. */
const indentationMax = 16_000_000;

export function readable(value: Uint8Array): Readable {
  const text = textOf(value);
  if (text === null) return { forms: ['hex'], text: null, list: null };
  const json = parse(text);
  const list = Array.isArray(json) && json.every((one) => typeof one === 'string') ? json as string[] : null;
  const forms: Form[] = controls.test(text) ? ['hex', 'text'] : ['text', 'hex'];
  if (typeof json === 'object' && json !== null) forms.unshift('json');
  if (list) forms.unshift('list');
  return { forms, text, list };
}

function parse(text: string): unknown {
  // Numbers and bare words are JSON, too, but nobody means them so.
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** What is wrong with a text that should be JSON, or null. */
export function jsonMistake(text: string): string | null {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/**
 * Valid JSON with line ends and two spaces for each level. Only the space between changes: numbers with more digits than a
 * program keeps, repeated names and escapes stay as they are stored. Text that would need too much indentation is not changed.
 */
export function indentJson(text: string): string {
  const token = /"(?:[^"\\]|\\.)*"|[[\]{},:]|[^\s"[\]{},:]+/gy;
  const space = /\s*/y;
  const parts: string[] = [];
  let depth = 0;
  let indentation = 0;
  let before = '';
  for (let at = 0; at < text.length;) {
    space.lastIndex = at;
    space.test(text);
    token.lastIndex = space.lastIndex;
    const one = token.exec(text)?.[0];
    if (one === undefined) break;
    at = token.lastIndex;
    const isEnd = one === '}' || one === ']';
    if (isEnd) depth--;
    const isEmpty = isEnd && (before === '{' || before === '[');
    if (!isEmpty && (isEnd || before === '{' || before === '[' || before === ',')) {
      indentation += 2 * depth;
      if (indentation > indentationMax) return text;
      parts.push('\n', '  '.repeat(depth));
    }
    parts.push(one === ':' ? ': ' : one);
    if (one === '{' || one === '[') depth++;
    before = one;
  }
  return parts.join('');
}

const bytesInLine = 16;
const digitsOf = Array.from({ length: 256 }, (_, byte) => ` ${hex(byte, 2)}`);
const signOf = Array.from({ length: 256 }, (_, byte) => byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '·');

/** Offset, sixteen bytes, and what of them is ASCII, as `hexdump -C` has it. */
export function hexLines(value: Uint8Array, from = 0, to = value.length): string[] {
  const lines: string[] = [];
  for (let at = from; at < to; at += bytesInLine) {
    const end = Math.min(at + bytesInLine, to);
    let digits = '';
    let signs = '';
    for (let index = at; index < end; index++) {
      const byte = value[index] as number;
      digits += index - at === 8 ? ` ${digitsOf[byte]}` : digitsOf[byte];
      signs += signOf[byte];
    }
    lines.push(`${hex(at, 6)} ${digits.padEnd(49)}  ${signs}`);
  }
  return lines;
}

/** Two values as lines that can be laid over each other: both in the same form. */
export function comparable(a: Uint8Array, b: Uint8Array): [string[], string[]] {
  const [first, second] = [readable(a), readable(b)];
  if (first.text === null || second.text === null) return [hexLines(a), hexLines(b)];
  const isJson = (one: Readable) => one.forms.includes('json') || one.text === '';
  const indented = isJson(first) && isJson(second) ? [indentJson(first.text), indentJson(second.text)] as const : null;
  // Indenting would hide a difference that is only in the layout.
  const [before, after] = indented && indented[0] !== indented[1] ? indented : [first.text, second.text];
  return [before.split('\n'), after.split('\n')];
}

/** The beginning of a value in one line, for lists. */
export function glimpse(value: Uint8Array, charactersMax = 80): string {
  const start = value.subarray(0, charactersMax * 4);
  // The cut may go through a character.
  const text = textOf(start) ?? (value.length > start.length ? [1, 2, 3].map((less) => textOf(start.subarray(0, -less))).find((one) => one !== null) : null);
  if (text === null || text === undefined || controls.test(text)) {
    const few = [...value.subarray(0, 16)].map((byte) => hex(byte, 2)).join(' ');
    return value.length > 16 ? `${few} …` : few;
  }
  const line = text.replace(/\s+/g, ' ').trim();
  return line.length > charactersMax || value.length > start.length ? `${line.slice(0, charactersMax)}…` : line;
}

/** Text cut into blocks of whole lines, so that a browser lays out only those in sight; lines without end are cut, too. */
export function blocks(text: string, charactersMax = 16_384): string[] {
  const result: string[] = [];
  for (let from = 0; from < text.length;) {
    let to = Math.min(text.length, from + charactersMax);
    if (to < text.length) {
      const end = text.lastIndexOf('\n', to - 1);
      if (end >= from) to = end + 1;
      else if (isLow(text.charCodeAt(to))) to--;
    }
    result.push(text.slice(from, to));
    from = to;
  }
  return result;
}

export function isLow(code: number): boolean {
  return code >= 0xdc00 && code < 0xe000;
}

const changeContextBytes = 12;

/** A preview that starts shortly before the first difference from the previous version. */
export function glimpseOfChange(value: Uint8Array, previous: Uint8Array = new Uint8Array()): string {
  let same = 0;
  while (same < value.length && value[same] === previous[same]) same++;
  let start = same - changeContextBytes;
  while (start > 0 && ((value[start] as number) & 0xc0) === 0x80) start--; // Not inside a UTF-8 character.
  return start > 0 ? `…${glimpse(value.subarray(start), 60)}` : glimpse(value, 60);
}
