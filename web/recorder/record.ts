import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, expect, test } from 'vitest';
import { writeRecording } from '../src/recording/file';
import { versionMax } from '../src/recording/format';
import { castOf, isWhole } from '../src/views/lab/tours/tour';
import { readTake } from '../src/views/learn/load';
import { fileOf, situationAt, takes, type Take } from '../src/views/learn/scenes';
import { expectClaims, expectSafety } from '../tests/claims';
import { SimulatedHands } from './hands';
import { Diverged, Simulator } from './simulator';

// `npm run recordings`: plays each tour on the real node code in the simulator. A random timeout can take a run off its
// script, so the first seed counts on which every step's claim comes true.

const folder = process.env.KVORUM_RECORDINGS ?? join(import.meta.dirname, '../../src/Kvorum.Server.Hosting/Dashboard/Recordings');
const seedsMax = 12;
/** Simulated milliseconds. */
const [settleTime, watchTime, timingsTime] = [1500, 1500, 2200];

const simulator = new Simulator();

afterAll(() => simulator.close());

test.each(takes)('records $id', async (take) => {
  const failures: string[] = [];
  for (let seed = 1; seed <= seedsMax; seed++) {
    try {
      await play(take, seed);
    } catch (error) {
      if (!(error instanceof Diverged)) throw error;
      failures.push(`seed ${seed}: ${error.message}`);
      continue;
    }
    const header = { version: versionMax, source: 'simulator', title: `${take.tour.title}, seed ${seed}` } as const;
    const file = gzipSync(writeRecording(simulator.recording, header).join(''), { level: 9 });
    const loaded = await readTake(take, new Blob([file]));
    expectSafety(loaded);
    try {
      expectClaims(loaded);
    } catch (error) {
      failures.push(`seed ${seed}: ${String(error)}`);
      continue;
    }
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, fileOf(take)), file);
    return;
  }
  expect.fail(failures.join('\n'));
});

async function play({ tour, hasBug }: Take, seed: number): Promise<void> {
  const hands = new SimulatedHands(simulator);
  await simulator.begin(seed, hasBug ? tour.bug?.mutant ?? 0 : 0, tour.sendsSingleEntries ? 1 : 1024);
  await pass(100);
  await hands.node('n1', 'candidate');
  await pass(settleTime);
  const cast = castOf(simulator.state, '', true);
  if (cast?.leader !== 'n1' || !isWhole(simulator.state)) throw new Diverged('n1 did not become the first leader.');
  for (const step of tour.steps) {
    const from = simulator.now;
    const situation = () => situationAt(simulator.recording, cast, hasBug, from, simulator.now);
    simulator.record({ k: 'phase', text: step.title });
    let hasActed = false;
    const acting = Promise.all([step.act?.(hands, situation()), hands.wait(step.staysLive ? watchTime : 0)]).finally(() => { hasActed = true; });
    await simulator.runUntil(step.title, () => hasActed && step.until(situation()));
    await acting;
  }
  simulator.record({ k: 'phase', text: 'End' });
  hands.isWriting = false;
  await pass(timingsTime);
}

function pass(time: number): Promise<void> {
  const end = simulator.now + time;
  return simulator.runUntil('a pause', () => simulator.now >= end);
}
