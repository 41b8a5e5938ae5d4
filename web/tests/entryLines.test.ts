import { expect, it } from 'vitest';
import { linesOf } from '../src/views/cluster/entryLines';

it.each([
  'transaction of 1', 'transaction of 128', 'compact history to 1234', 'idle client sessions expired', 'lease checkpoint', 'lease granted',
  'users or roles changed', 'users and roles imported', 'migration phase', 'cluster version 6',
])('“%s” fits a cell of the log', (text) => {
  const words = linesOf({ text, term: 1 }).join(' ').trim().split(' ');
  expect(words.length).toBeLessThanOrEqual(3);
  expect(words.filter((word) => word.length > 9)).toEqual([]);
});
