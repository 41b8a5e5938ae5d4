import { describe, expect, it } from 'vitest';
import { readTold, withChange, type Change } from '../../src/views/data/changes';
import type { KeyRow } from '../../src/views/data/folders';
import { crossDeletion, walkBack, writtenWords, type History } from '../../src/views/data/history';
import type { Entry, Found, Listing, Place } from '../../src/views/data/store';

const place: Place = { prefix: '', from: '', hasFolders: true, at: 0 };
const row = (key: string): KeyRow => ({ key, createRevision: 1, modRevision: 1, version: 1, lease: '0' });
const listing: Listing = {
  revision: 10, count: 5, isMore: true, next: 'm',
  rows: [{ kind: 'key', ...row('b') }, { kind: 'folder', key: 'f/', count: 3 }, { kind: 'key', ...row('k') }],
};
const change = (key: string, more: Partial<Change> = {}): Change => ({
  key, isDelete: false, revision: 11, createRevision: 11, version: 1, lease: '0', value: '', ...more,
});
const names = (list: Listing) => list.rows.map((one) => one.key);

describe('a watched page', () => {
  it('takes new keys in their place', () => {
    const next = withChange(listing, place, change('c'));
    expect(names(next)).toEqual(['b', 'c', 'f/', 'k']);
    expect(next.count).toBe(6);
    expect(names(listing)).toEqual(['b', 'f/', 'k']);
  });
  it('counts what comes and goes in folders', () => {
    expect(withChange(listing, place, change('f/9')).rows[1]).toMatchObject({ count: 4 });
    expect(withChange(listing, place, change('f/1', { version: 2 })).rows[1]).toMatchObject({ count: 3 });
    expect(withChange(listing, place, change('f/1', { isDelete: true, version: 0 })).rows[1]).toMatchObject({ count: 2 });
    expect(names(withChange(listing, place, change('g/1')))).toEqual(['b', 'f/', 'g/', 'k']);
  });
  it('leaves alone what is on other pages, or older than itself', () => {
    expect(names(withChange(listing, place, change('x')))).toEqual(names(listing));
    expect(withChange(listing, place, change('x')).count).toBe(6);
    expect(withChange(listing, place, change('c', { revision: 10 }))).toBe(listing);
    expect(withChange(listing, { ...place, prefix: 'f/' }, change('c'))).toBe(listing);
  });
  it('stays bounded', () => {
    let list: Listing = { revision: 10, count: 0, isMore: false, next: null, rows: [] };
    for (let index = 0; index < 300; index++) list = withChange(list, place, change(`k${String(index).padStart(3, '0')}`));
    expect(list.rows).toHaveLength(100);
    expect(list.next).toBe('k100');
    expect(list.count).toBe(300);
  });
});

describe('a line of a watch', () => {
  it('tells changes', () => {
    const told = readTold('{"result":{"header":{"revision":"7"},"events":[{"kv":{"key":"YQ==","mod_revision":"7","create_revision":"6","version":"2","value":"Yg=="}},{"type":"DELETE","kv":{"key":"Yg==","mod_revision":"7"}}]}}');
    expect(told).toMatchObject({ is: 'changes', revision: 7, changes: [{ key: 'a', version: 2, isDelete: false }, { key: 'b', isDelete: true }] });
  });
  it('tells why it ended', () => {
    expect(readTold('{"result":{"canceled":true,"compact_revision":"40"}}')).toEqual({ is: 'compacted', revision: 40 });
    expect(readTold('{"error":{"message":"no"}}')).toEqual({ is: 'refused', why: 'no' });
    expect(readTold('{"result":{"header":{"revision":"9"},"created":true}}')).toEqual({ is: 'created', revision: 9 });
  });
});

describe('the way back through a history', () => {
  const version = (modRevision: number, version: number): Entry => ({ ...row('a'), createRevision: 3, modRevision, version, value: new Uint8Array() });
  const all = [version(3, 1), version(5, 2), version(9, 3)];
  const readAt = (compacted: number) => async (at: number): Promise<Found | null> =>
    at < compacted ? null : { revision: 20, entry: all.findLast((one) => one.modRevision <= at) ?? null };

  it('ends where the key was created', async () => {
    const history = await walkBack(readAt(0), all[2] as Entry, 10);
    expect(history.versions.map((one) => one.modRevision)).toEqual([5, 3]);
    expect(history.ending).toEqual({ is: 'created', at: 3 });
  });
  it('says where compaction ended it', async () => {
    expect((await walkBack(readAt(5), all[2] as Entry, 10)).ending).toEqual({ is: 'compacted', before: 5 });
  });
  it('can be gone on with', async () => {
    const history = await walkBack(readAt(0), all[2] as Entry, 1);
    expect(history.ending).toEqual({ is: 'open', before: 5 });
  });

  const recreated: History = { versions: [{ ...version(15, 1), createRevision: 15 }], deletions: [], ending: { is: 'created', at: 15 } };
  it('goes on through a deletion, one step at a time', async () => {
    const history = await crossDeletion(readAt(0), { revision: 12, compacted: 0 }, recreated, () => 1);
    expect(history.versions.map((one) => one.modRevision)).toEqual([15, 9, 5]);
    expect(history).toMatchObject({ deletions: [12], ending: { is: 'open', before: 5 } });
  });
  it('shows a deletion whose version is compacted', async () => {
    expect(await crossDeletion(readAt(12), { revision: 12, compacted: 12 }, recreated, () => 1))
      .toEqual({ ...recreated, deletions: [12], ending: { is: 'compacted', before: 12 } });
  });
  it('says how far the search for a deletion reached', async () => {
    expect((await crossDeletion(readAt(13), { revision: null, compacted: 13 }, recreated, () => 1)).ending).toEqual({ is: 'first', at: 15, compacted: 13 });
  });
});

describe('the time of a version', () => {
  const written = { revision: 2, time: new Date(2030, 0, 2, 13, 5, 9).toISOString(), exact: true };
  it('has a date unless it is today, and says when it is only a bound', () => {
    expect(writtenWords(written, new Date(2030, 0, 2, 23).getTime())).toBe('13:05:09');
    expect(writtenWords({ ...written, exact: false }, new Date(2030, 0, 3).getTime())).toBe('before 2030-01-02 13:05:09');
  });
});
