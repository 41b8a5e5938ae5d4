import { expect, test } from 'vitest';
import { describeVersions } from '../src/views/health/versions';

const node = (name: string, fields: object) => ({ name, metrics: { k: 'metrics' as const, t: 0, i: 0, n: name, ...fields } });

test('a node that reports no version supports version 1', () => {
  const upgraded = node('n2', { cluster_version: 1, required_version: 1, supported_version: 2 });
  expect(describeVersions([node('n1', {}), upgraded, { name: 'n3', metrics: null }]))
    .toBe('Cluster version 1. Supported versions: 1 on n1, 2 on n2, unknown on n3. Rollback is possible.');
});

test('rollback ends when finalization begins', () => {
  expect(describeVersions([node('n1', { cluster_version: 1, required_version: 2, supported_version: 2 })])).toContain('is not possible');
});

test('rollback is mentioned only during an upgrade', () => {
  expect(describeVersions([node('n1', { cluster_version: 2, required_version: 2, supported_version: 2 })])).toBe('Cluster version 2.');
});
