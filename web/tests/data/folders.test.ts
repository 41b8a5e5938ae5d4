import { describe, expect, it } from 'vitest';
import { keyOfText } from '../../src/views/data/bytes';
import { behind, flatPage, isMatch, levelRow, stepsOf, type KeyRow } from '../../src/views/data/folders';

describe('a level of the tree', () => {
  it('has keys and folders as the node tells, whatever their bytes are', () => {
    expect(levelRow({ folder: 'größe/', folderEncoding: 'utf-8', count: 3 })).toEqual({ kind: 'folder', key: keyOfText('größe/'), count: 3 });
    expect(levelRow({ key: '/wA=', keyEncoding: 'base64', createRevision: 1, modRevision: 2, version: 3, lease: '7fffffffffffffff' }))
      .toEqual({ kind: 'key', key: '\xff\0', createRevision: 1, modRevision: 2, version: 3, lease: '9223372036854775807' });
  });

  it('goes on behind its last row, past all that is in a folder', () => {
    expect(behind({ kind: 'folder', key: 'a/', count: 1 })).toBe('a0');
    expect(behind({ kind: 'folder', key: '\xff', count: 1 })).toBeNull();
    expect(behind({ kind: 'key', key: 'a', createRevision: 1, modRevision: 1, version: 1, lease: '0' })).toBe('a\0');
  });
});

it('a flat page has what fits, and says where the next begins', () => {
  const found = ['a/1', 'a/2', 'a/3'].map((key): KeyRow => ({ key, createRevision: 1, modRevision: 1, version: 1, lease: '0' }));
  const page = flatPage(found, 2);
  expect(page.rows.map((row) => row.key)).toEqual(['a/1', 'a/2']);
  expect(page.next).toBe('a/3');
  expect(flatPage(found.slice(2), 2).next).toBeNull();
});

it('the way to a prefix ends at its last slash', () => {
  expect(stepsOf('a/b/fi')).toEqual({ steps: ['a/', 'a/b/'], filter: 'fi' });
  expect(stepsOf('a//')).toEqual({ steps: ['a/', 'a//'], filter: '' });
  expect(stepsOf('')).toEqual({ steps: [], filter: '' });
});

it.each([
  ['a/Größe', 'GRÖ', true], ['a/cafe\u0301', 'café', true], ['a/x.y', '.', true], ['a/xy', '.', false], ['a/x', 'a', false],
])('a search in a/ of %s for %s is %s', (key, contains, isFound) => {
  expect(isMatch({ prefix: 'a/', contains }, keyOfText(key))).toBe(isFound);
});
