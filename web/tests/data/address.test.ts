import { expect, test } from 'vitest';
import { parseAddress, partsOf, type Address } from '../../src/views/data/address';

test.each<[Address, string[]]>([
  [{ prefix: '', selected: null, search: null }, []],
  [{ prefix: '', selected: 'a', search: null }, ['', 'a']],
  [{ prefix: 'a/', selected: null, search: { mode: 'contains', text: '' } }, ['a/', '', 'contains']],
  [{ prefix: 'a/', selected: 'a/b', search: { mode: 'jump', text: '\xff' } }, ['a/', 'a/b', 'jump', 'base64:/w==']],
])('%j is the route %j', (address, parts) => {
  expect(partsOf(address)).toEqual(parts);
  expect(parseAddress(parts)).toEqual(address);
});
