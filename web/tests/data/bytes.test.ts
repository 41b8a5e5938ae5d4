import { describe, expect, it } from 'vitest';
import { bytesOf, endOfPrefix, fromHex, fromRoute, keyOf, keyOfText, nameOf, piecesOf, size, textOf, toBase64Url, toHex, toRoute } from '../../src/views/data/bytes';

const binary = keyOf(new Uint8Array([0, 1, 255, 65]));

describe('keys', () => {
  it.each(['a/b', '100%', '..', 'a key', 'grüße/🦊', '<script>', 'base64:AAE=', '', 'zero\0', '\ufeffmark'])('%j survives an address', (text) => {
    const key = keyOfText(text);
    expect(fromRoute(decodeURIComponent(encodeURIComponent(toRoute(key))))).toBe(key);
    expect(textOf(key)).toBe(text);
  });

  it('that are no text survive an address', () => {
    expect(textOf(binary)).toBeNull();
    expect(fromRoute(toRoute(binary))).toBe(binary);
    expect([...bytesOf(binary)]).toEqual([0, 1, 255, 65]);
  });

  it('show what cannot be seen', () => {
    expect(nameOf(binary)).toBe('\\x00\\x01\\xffA');
    expect(piecesOf(keyOfText('rtl\u202egpj'))).toEqual([
      { text: 'rtl', isEscape: false }, { text: '\\u202e', isEscape: true }, { text: 'gpj', isEscape: false },
    ]);
    expect(nameOf(keyOfText('日本 🦊'))).toBe('日本 🦊');
    expect(nameOf(keyOfText('日本'.repeat(100)), 4)).toBe('日本日本…');
  });

  it('have base64 for paths without padding', () => {
    expect(toBase64Url(keyOf(new Uint8Array([0, 1])))).toBe('AAE');
    expect(toBase64Url('\xfb\xff')).toBe('-_8');
  });
});

describe('the end of a prefix', () => {
  it('is the first key that does not begin so', () => {
    expect(endOfPrefix('a/')).toBe('a0');
    expect(endOfPrefix('a\xff\xff')).toBe('b');
  });
  it('is the end of all keys when there is none', () => {
    expect(endOfPrefix('')).toBe('\0');
    expect(endOfPrefix('\xff')).toBe('\0');
  });
});

describe('hexadecimal', () => {
  it('comes back as it went', () => {
    const bytes = Uint8Array.from({ length: 37 }, (_, index) => index * 7);
    expect(fromHex(toHex(bytes))).toEqual(bytes);
    expect(toHex(new Uint8Array())).toBe('');
  });
  it.each(['0', 'xy', '00 1'])('refuses %j', (text) => expect(fromHex(text)).toBeNull());
});

it.each([[0, '0 B'], [1023, '1023 B'], [1024, '1 KiB'], [1_572_864, '1.5 MiB'], [1_048_575, '1 MiB'], [300 * 1024 * 1024, '300 MiB']])(
  '%i bytes are %s', (bytes, text) => expect(size(bytes)).toBe(text));
