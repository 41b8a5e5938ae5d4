import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { timingsOf, waterfallOf } from '../src/recording/waterfall';
import { isConsistent } from '../src/views/lab/tours/tour';
import { readTake } from '../src/views/learn/load';
import { fileOf, takes, type Take } from '../src/views/learn/scenes';
import { expectClaims, expectSafety } from './claims';

const folder = join(import.meta.dirname, '../../src/Kvorum.Server.Hosting/Dashboard/Recordings');
const bytesOf = (take: Take) => readFileSync(join(folder, fileOf(take)));
const takeOf = (id: string) => takes.find((take) => take.id === id) as Take;
const read = (take: Take, bytes = bytesOf(take)) => readTake(take, new Blob([bytes]));

test('each take has one recording', () => {
  expect(readdirSync(folder).sort()).toEqual(takes.map(fileOf).sort());
});

test.each(takes)('$id shows what it claims, and no step plays longer than 15 s', async (take) => {
  const loaded = await read(take);
  expectClaims(loaded);
  expectSafety(loaded);
  expect(loaded.scenes.filter((scene) => !isConsistent(scene.end.state)).map((scene) => scene.step.title)).toEqual([]);
});

const election = takeOf('election');
const lines = () => gunzipSync(bytesOf(election)).toString().split('\n');

test.each<[string, () => Buffer<ArrayBuffer>, RegExp]>([
  ['is empty', () => Buffer.alloc(0), /truncated/],
  ['is truncated', () => bytesOf(election).subarray(0, 2000), /truncated/],
  ['has changed bytes', () => bytesOf(election).fill(7, 3000, 3004), /checksum/],
  ['is another file', () => gzipSync('<html>'), /not a recording/],
  ['has a broken line', () => gzipSync(lines().with(9, '{"t":').join('\n')), /lines cannot be read/],
  ['lacks steps', () => gzipSync(lines().slice(0, 50).join('\n')), /Expected 4 steps, found 0/],
  ['belongs to another tour', () => bytesOf(takeOf('replication')), /does not show the step/],
])('a recording that %s gets a clear message', async (_, bytes, reason) => {
  await expect(read(election, bytes())).rejects.toThrow(new RegExp(`^The recording of this tour is damaged\\. .*${reason.source}`));
});

test('a recording with the bug does not pass for the one with the safeguard', async () => {
  await Promise.all(takes.filter((take) => take.hasBug).map((take) => expect(read(takeOf(take.tour.id), bytesOf(take))).rejects.toThrow('does not show')));
});

test('the waterfall of a delayed write blames the network, and agrees with the client', async () => {
  const { recording, scenes: [scene] } = await read(takeOf('replication'));
  const [index = 0, term = 0] = scene?.end.state.leader?.log.at(-1) ?? [];
  const waterfall = waterfallOf(timingsOf(recording), index, term, []);
  expect(waterfall?.summary).toMatch(/^This write took 5\d\d ms on n1.* waited for the round trip to n[2-5]\.$/);
  expect(Math.abs((waterfall?.rows.at(-1)?.bars[0]?.to ?? 0) - (scene?.end.answers[0]?.ms ?? 0))).toBeLessThan(1);
});
