import { expect } from 'vitest';
import { resultOf } from '../src/views/lab/tours/tour';
import type { Loaded } from '../src/views/learn/load';
import { ScenePlayer } from '../src/views/learn/player';

/** What Raft, or the seeded bug, dictates for each question of a tour. */
export const answers: Record<string, boolean[]> = {
  election: [false, false], replication: [true], 'leader-crash': [false], 'minority-partition': [false, false],
  'split-vote': [false], snapshot: [false], membership: [false],
  'figure-8': [false, true], 'figure-8-unsafe': [true, true], 'stale-read': [false], 'stale-read-unsafe': [true],
  'unsynced-leader': [false], 'unsynced-leader-unsafe': [true], 'double-vote': [false], 'double-vote-unsafe': [true],
};

/** Reading a take has already checked each step's own condition. */
export function expectClaims({ take, recording, scenes }: Loaded): void {
  const results = scenes.map(({ step, end }) => resultOf(step, end));
  expect(results.flatMap((result) => result.isYes ?? [])).toEqual(answers[take.id]);
  const texts = scenes.flatMap(({ step, start }) => [...step.text(start), step.look(start), step.button?.(start), step.predict?.question(start)]);
  expect([...texts, ...results.map((result) => result.text)].join('\n')).not.toMatch(/undefined|null|NaN|\[object/);
  const player = new ScenePlayer(recording);
  for (const scene of scenes) {
    player.play(scene);
    for (let real = 0; real < 15_000 && player.isPlaying; real += 30) player.advance(30);
    expect([player.isPlaying, player.shown]).toEqual([false, scene.to]);
  }
}

export function expectSafety({ take, recording }: Loaded): void {
  if (!take.hasBug) expect([...recording].filter((event) => event.k === 'violation')).toEqual([]);
}
