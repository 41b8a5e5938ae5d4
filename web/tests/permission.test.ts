import { expect, test } from 'vitest';
import { describePermission, narrowedBy, permissionOf } from '../src/views/users/permission';

test.each([
  ['prefix', 'é/', '', '\xc3\xa90', 'prefix é/'],
  ['key', 'a', 'ignored', '', 'key a'],
  ['range', 'a', 'k', 'k', 'keys from a up to, but excluding, k'],
  ['range', 'a', '', '\0', 'keys from a'],
  ['all', '', '', '\0', 'all keys'],
] as const)('a permission on %s "%s" "%s" has the range end that etcd expects', (scope, key, end, rangeEnd, text) => {
  const permission = permissionOf('WRITE', scope, key, end);
  expect(permission.range_end).toBe(btoa(rangeEnd));
  expect(describePermission(permission)).toBe(`Write: ${text}`);
});

test('omitted fields have their default values', () => {
  expect(describePermission({ key: btoa('a') })).toBe('Read: key a');
});

test.each([
  ['READWRITE', 'READ', true], ['READWRITE', 'WRITE', true], [undefined, 'WRITE', true], ['WRITE', 'READ', true],
  [undefined, 'READ', false], ['WRITE', 'READWRITE', false],
] as const)('replacing %s by %s narrows a permission: %s', (permType, granted, isNarrowed) => {
  const held = [{ permType, key: btoa('a') }];
  expect(narrowedBy(permissionOf(granted, 'key', 'a', ''), held)).toBe(isNarrowed ? held[0] : undefined);
  expect(narrowedBy(permissionOf(granted, 'prefix', 'a', ''), held)).toBeUndefined();
});

test('an empty range is refused', () => {
  expect(() => permissionOf('READ', 'range', 'b', 'a')).toThrow('The end must come after the first key.');
});
