// Keys are any bytes. Here a key is a string with one character for each byte, U+0000 to U+00FF: such strings compare,
// join and begin with one another just as the bytes do, and can be names in a Map. Never show one: show `textOf` or `piecesOf`.
export type Key = string;

const encoder = new TextEncoder();
const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const chunk = 0x8000;

export function keyOf(bytes: Uint8Array): Key {
  let key = '';
  for (let at = 0; at < bytes.length; at += chunk) key += String.fromCharCode(...bytes.subarray(at, at + chunk));
  return key;
}

export function keyOfText(text: string): Key {
  return keyOf(encoder.encode(text));
}

export function bytesOf(key: Key): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(key.length);
  for (let at = 0; at < key.length; at++) bytes[at] = key.charCodeAt(at);
  return bytes;
}

/** The text that the bytes are, or null when they are none. */
export function textOf(bytes: Key | Uint8Array): string | null {
  try {
    return strict.decode(typeof bytes === 'string' ? bytesOf(bytes) : bytes);
  } catch {
    return null;
  }
}

/** The end of the range of all keys that begin so; a zero byte stands for "to the last key". */
export function endOfPrefix(prefix: Key): Key {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const byte = prefix.charCodeAt(at);
    if (byte < 0xff) return prefix.slice(0, at) + String.fromCharCode(byte + 1);
  }
  return '\0';
}

export function toBase64(key: Key): string {
  return btoa(key);
}

export function fromBase64(text: string): Key {
  return atob(text);
}

export function toBase64Url(key: Key): string {
  return btoa(key).replace(/\+/g, '-').replace(/\//g, '_').replace(/=+$/, '');
}

const marker = 'base64:';

/** A key as a part of an address: as text where it is text, so that links can be read. */
export function toRoute(key: Key): string {
  const text = textOf(key);
  return text === null || text.startsWith(marker) ? marker + btoa(key) : text;
}

export function fromRoute(part: string): Key {
  if (!part.startsWith(marker)) return keyOfText(part);
  try {
    return atob(part.slice(marker.length));
  } catch {
    return keyOfText(part);
  }
}

export interface Piece {
  text: string;
  /** Stands for a byte or character that cannot be seen, or would disturb what stands around it. */
  isEscape: boolean;
}

// Controls, spaces other than the plain one, marks without width, and those that turn the direction of writing.
const unseen = /[\u0000-\u001f\u007f-\u00a0\u00ad\u061c\u1680\u180e\u2000-\u200f\u2028-\u202f\u205f-\u206f\u3000\ufeff\ufff9-\uffff]/;

/** A key to be read: text as it is, everything else as \x00 or \u200b. */
export function piecesOf(key: Key, charactersMax = Infinity): Piece[] {
  const pieces: Piece[] = [];
  const add = (text: string, isEscape: boolean) => {
    const last = pieces.at(-1);
    if (last?.isEscape === isEscape) last.text += text;
    else pieces.push({ text, isEscape });
  };
  const text = textOf(key);
  let count = 0;
  for (const one of text ?? key) {
    if (count++ === charactersMax) return [...pieces, { text: '…', isEscape: true }];
    const code = one.codePointAt(0) as number;
    if (text === null ? one >= ' ' && one <= '~' : !unseen.test(one)) add(one, false);
    else add(code < 0x100 ? `\\x${hex(code, 2)}` : `\\u${hex(code, 4)}`, true);
  }
  return pieces;
}

/** The same as one string, for titles and sentences. */
export function nameOf(key: Key, charactersMax = 200): string {
  const name = piecesOf(key, charactersMax).map((piece) => piece.text).join('');
  return name.length > charactersMax ? `${name.slice(0, charactersMax)}…` : name;
}

export function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0');
}

export function toHex(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at++) text += hex(bytes[at] as number, 2) + (at % 16 === 15 ? '\n' : at === bytes.length - 1 ? '' : ' ');
  return text.trimEnd();
}

/** Bytes typed as hexadecimal digits with any space between; null when they are none. */
export function fromHex(text: string): Uint8Array<ArrayBuffer> | null {
  const digits = text.replace(/\s+/g, '');
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) return null;
  const bytes = new Uint8Array(digits.length / 2);
  for (let at = 0; at < bytes.length; at++) bytes[at] = parseInt(digits.slice(at * 2, at * 2 + 2), 16);
  return bytes;
}

/** "12 B", "1.4 KiB", "1.5 MiB" */
export function size(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`;
  const units = ['KiB', 'MiB', 'GiB', 'TiB'];
  let value = bytes / 1024;
  let unit = 0;
  while (value >= 1023.95 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${value < 100 ? value.toFixed(1).replace(/\.0$/, '') : Math.round(value)} ${units[unit]}`;
}
