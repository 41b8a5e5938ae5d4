import { bytesOf, fromHex, keyOf, keyOfText, textOf, toHex, type Key } from './bytes';
import { readable } from './value';

/** How a value is written down in a text field, so that exactly the bytes come back that went in. */
export interface Writing {
  text: string;
  isHex: boolean;
  /** Text fields know only one end of line; this is the value's own. */
  lineEnd: '\n' | '\r\n';
}

export function writingOf(value: Uint8Array): Writing {
  const seen = readable(value);
  const lineEnd = seen.text?.includes('\r') ? '\r\n' : '\n';
  // With ends of line of several kinds a text field would make them all the same.
  const isText = seen.text !== null && seen.forms[0] !== 'hex' && !(lineEnd === '\r\n' && /\r(?!\n)|(?<!\r)\n/.test(seen.text));
  return isText
    ? { text: (seen.text as string).replace(/\r\n/g, '\n'), isHex: false, lineEnd }
    : { text: toHex(value), isHex: true, lineEnd: '\n' };
}

/** Null when it should be hexadecimal digits and is not. */
export function bytesOfWriting(writing: Writing): Uint8Array<ArrayBuffer> | null {
  if (writing.isHex) return fromHex(writing.text);
  return new TextEncoder().encode(writing.lineEnd === '\n' ? writing.text : writing.text.replace(/\n/g, '\r\n'));
}

/** The same bytes, written down the other way; null when they are no text. */
export function turned(writing: Writing): Writing | null {
  const bytes = bytesOfWriting(writing);
  if (!bytes) return null;
  if (!writing.isHex) return { text: toHex(bytes), isHex: true, lineEnd: '\n' };
  const text = writingOf(bytes);
  return text.isHex && bytes.length > 0 ? null : text;
}

/** How a key is written down in a one-line field. */
export interface Name {
  text: string;
  isHex: boolean;
}

/** As text, unless it is none or has control characters, which a one-line field drops or hides. */
export function nameOfKey(key: Key): Name {
  const text = textOf(key);
  return text === null || /\p{Cc}/u.test(text) ? hexName(key) : { text, isHex: false };
}

/** Null when it should be hexadecimal digits and is not. */
export function keyOfName(name: Name): Key | null {
  if (!name.isHex) return keyOfText(name.text);
  const bytes = fromHex(name.text);
  return bytes && keyOf(bytes);
}

/** The same key, written down the other way; null if that is impossible. */
export function turnedName(name: Name): Name | null {
  const key = keyOfName(name);
  if (key === null) return null;
  const other = name.isHex ? nameOfKey(key) : hexName(key);
  return other.isHex === name.isHex ? null : other;
}

function hexName(key: Key): Name {
  return { text: toHex(bytesOf(key)).replaceAll('\n', ' '), isHex: true };
}
