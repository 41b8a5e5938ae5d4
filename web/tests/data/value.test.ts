import { describe, expect, it } from 'vitest';
import { bytesOfWriting, turned, writingOf } from '../../src/views/data/edit';
import { blocks, comparable, glimpse, glimpseOfChange, hexLines, indentJson, readable } from '../../src/views/data/value';

const bytes = (text: string) => new TextEncoder().encode(text);

describe('a value', () => {
  it.each([
    ['["cat","dog"]', 'list'], ['[1,"dog"]', 'json'], ['{"a":1}', 'json'], ['12', 'text'], ['true', 'text'], ['{not json', 'text'],
    ['two\nlines', 'text'], ['', 'text'], ['a\0b', 'hex'],
  ])('%j is shown as %s', (text, form) => expect(readable(bytes(text)).forms[0]).toBe(form));

  it('that is no text has its bytes alone', () => {
    expect(readable(new Uint8Array([255, 254])).forms).toEqual(['hex']);
  });

  it('has a glimpse that never cuts a character', () => {
    expect(glimpse(bytes('ü'.repeat(500)), 10)).toBe(`${'ü'.repeat(10)}…`);
    expect(glimpse(bytes(`a${'ü'.repeat(500)}`), 10)).toBe(`a${'ü'.repeat(9)}…`);
    expect(glimpse(bytes('one\n  two'))).toBe('one two');
    expect(glimpse(new Uint8Array([1, 255]))).toBe('01 ff');
  });
});

describe('indented JSON', () => {
  it('changes nothing but space', () => {
    const text = '{"big":12345678901234567890,"a":[],"a":{},"e":1.50e+3,"s":"{\\"x\\": [1, 2]}\\u0041","n":[null,[true]]}';
    const pretty = indentJson(text);
    expect(pretty).toContain('12345678901234567890');
    expect(pretty).toContain('1.50e+3');
    expect(pretty.replace(/\n */g, '').replace(/": /g, '":').replace('\\":[', '\\": [')).toBe(text);
  });
  it('is left as it is where indentation would take gigabytes', () => {
    const text = '['.repeat(100_000) + ']'.repeat(100_000);
    expect(indentJson(text)).toBe(text);
  });
  it('looks as programs write it', () => {
    const value = { a: [1, { b: null }], c: {}, d: [], e: 'x, y: z' };
    expect(indentJson(JSON.stringify(value))).toBe(JSON.stringify(value, null, 2));
    expect(indentJson(` ${JSON.stringify(value, null, 7)}\n`)).toBe(JSON.stringify(value, null, 2));
  });
});

it('bytes stand beside their ASCII', () => {
  expect(hexLines(bytes('Hello, world! <b>'))).toEqual([
    '000000  48 65 6c 6c 6f 2c 20 77  6f 72 6c 64 21 20 3c 62  Hello, world! <b',
    `000010  3e${' '.repeat(46)}  >`,
  ]);
});

it('blocks join to the text, and end with lines where there are any', () => {
  const text = Array.from({ length: 500 }, (_, index) => `line ${index}`).join('\n') + '🦊'.repeat(300);
  const cut = blocks(text, 101);
  expect(cut.join('')).toBe(text);
  expect(cut.every((block) => block.length <= 101 && !/^[\udc00-\udfff]/.test(block))).toBe(true);
  expect(cut[0]?.endsWith('\n')).toBe(true);
});

it('two values are compared in the same form', () => {
  expect(comparable(bytes('{"a":1}'), bytes('{"a":2}'))[0]).toEqual(['{', '  "a": 1', '}']);
  expect(comparable(bytes('{"a":1}'), new Uint8Array([255]))[0][0]).toContain('7b 22');
  expect(comparable(bytes('{"a":1}'), bytes('plain'))[0]).toEqual(['{"a":1}']);
});

describe('an unchanged edit', () => {
  it.each(['a\nb\n', 'a\r\nb\r\n', 'a\r\nb\nc', 'lone\rreturn', 'ü', '', 'a\0b', '\ufeffx'])('writes %j back as it was', (text) => {
    // A text field makes every end of line a plain one.
    const field = { ...writingOf(bytes(text)) };
    field.text = field.text.replace(/\r\n?/g, '\n');
    expect(bytesOfWriting(field)).toEqual(bytes(text));
  });
  it('can be written down the other way', () => {
    const hex = turned(writingOf(bytes('hi')));
    expect(hex).toMatchObject({ text: '68 69', isHex: true });
    expect(hex && turned(hex)).toMatchObject({ text: 'hi', isHex: false });
    expect(turned({ text: 'ff', isHex: true, lineEnd: '\n' })).toBeNull();
  });
});

it('the preview of a version starts near its change, at a whole character', () => {
  const version = (end: string) => new TextEncoder().encode(`${'é'.repeat(100)}=${end}`);
  expect(glimpseOfChange(version('new'), version('old'))).toBe('…éééééé=new');
  expect(glimpseOfChange(version('new'))).toMatch(/^é/);
});
