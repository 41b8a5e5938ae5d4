import type { RecordedEvent } from '../../recording/format';
import type { Recording } from '../../recording/recording';
import type { Player } from '../cluster/player';
import type { Scene } from './scenes';

/** Simulated milliseconds that a message is in flight. */
const flight = 5;
/** Messages closer together than this share one stretch of slow motion. */
const joinGap = 12;
const slowestPace = 1 / 95;
/** Real milliseconds of slow motion in one step. */
const slowMax = 6000;

/** Plays one step of a recorded tour, in slow motion while messages that matter are in flight. */
export class ScenePlayer implements Player {
  pace = 1;
  shown = 0;
  isPlaying = false;
  private end = 0;
  private slow: [number, number][] = [];
  private slowPace = 1;
  private frame = 0;

  constructor(readonly recording: Recording) {}

  hold(t: number): void {
    this.shown = t;
    this.isPlaying = false;
    this.pace = slowestPace;
  }

  play(scene: Scene): void {
    this.slow = slowSpans(this.recording.between(scene.from, scene.to), scene);
    const total = this.slow.reduce((sum, [from, to]) => sum + to - from, 0);
    this.slowPace = Math.min(1, Math.max(slowestPace, total / slowMax));
    [this.shown, this.end, this.frame, this.isPlaying] = [scene.from, scene.to, performance.now(), true];
  }

  now(): number {
    const frame = performance.now();
    if (this.isPlaying) this.advance(Math.min(frame - this.frame, 250));
    this.frame = frame;
    return this.shown;
  }

  /** @param passed Real milliseconds. */
  advance(passed: number): void {
    const [from, to] = this.slow.find((span) => span[1] > this.shown) ?? [Infinity, Infinity];
    const isSlow = from <= this.shown;
    this.pace = isSlow ? this.slowPace : 1;
    this.shown = Math.min(this.shown + passed * this.pace, isSlow ? to : from, this.end);
    if (this.shown >= this.end) this.hold(this.end);
  }
}

function slowSpans(events: readonly RecordedEvent[], { step }: Scene): [number, number][] {
  const spans: [number, number][] = [];
  for (const event of events) {
    if (event.k !== 'message' || event.m.startsWith('Heartbeat') || (event.preVote && !step.slowsPreVotes)) continue;
    if (step.showsWriter && !event.m.includes('Vote')) continue;
    const last = spans.at(-1);
    if (last && event.t - last[1] < joinGap) last[1] = event.t + 1;
    else spans.push([event.t - flight, event.t + 1]);
  }
  return spans;
}
