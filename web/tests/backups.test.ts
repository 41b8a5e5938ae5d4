import { expect, test } from 'vitest';
import { bestBackup, type Backup } from '../src/views/oncall/api';

const backup = (node: string, end: string | null): Backup =>
  ({ node, file: end && `${node}-c1-${end}.db`, directory: '/b', interval_seconds: 60, age_seconds: 1, problem: null, restore: null });

test('the backup to restore has the highest revision, and is the youngest of those', () => {
  const none = backup('a', null);
  const all = [none, backup('b-r99', '20260103T000000Z-r9'), backup('c', '20260101T000000Z-r10'), backup('d', '20260102T000000Z-r10')];
  expect(bestBackup(all)?.node).toBe('d');
  expect(bestBackup(all.map((one) => ({ ...one, is_missing: one.node === 'd' })))?.node).toBe('c');
  expect(bestBackup([none])).toBeUndefined();
});
