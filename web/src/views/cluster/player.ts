import { clusterNow, recent } from '../../live';
import type { Recording } from '../../recording/recording';
import { electionIn } from './election';

/** Says which time a picture shows, frame by frame. */
export interface Player {
  recording: Recording;
  /** Called once a frame: the time to show, in the recording's milliseconds. */
  now(): number;
  /** Recorded milliseconds for each real one; a message's way takes the same real time at any pace. */
  pace: number;
  /** The picture shows one moment exactly, so messages that have arrived by then are not drawn. */
  readonly isExact?: boolean;
}

/** The picture is this much behind the cluster, so that a message can be seen on its way before it arrives. */
export const liveDelay = 500;

const slowSpan = 2200;
const slowestPace = 1 / 400;
const lagMax = 4000;
const restAfterSlow = 6000;
const electionMax = 250;

/**
 * Plays the live cluster. An election is over in a few milliseconds: the picture slows down for it, so that people can
 * follow the votes, and catches up afterwards.
 */
export class LivePlayer implements Player {
  readonly recording = recent;
  pace = 1;
  /** The election that is shown slowly, from when to when. */
  slow: [number, number] | null = null;
  isSlowing = !window.matchMedia('(prefers-reduced-motion: reduce)').matches;
  /** The time of the frame that is shown. */
  shown = 0;
  /** The picture stops at this time. */
  limit = Infinity;
  slowsPreVotes = false;
  private frame = 0;
  private rested = 0;

  get isExact(): boolean {
    return this.shown >= this.limit;
  }

  now(): number {
    const frame = performance.now();
    const passed = Math.min(frame - this.frame, 1000);
    this.frame = frame;
    const goal = Math.min(clusterNow() - liveDelay, this.limit);
    const lag = goal - this.shown;
    if (lag > lagMax || lag < -1000) {
      this.slow = null;
      this.pace = 1;
      return (this.shown = goal);
    }
    if (this.slow && this.shown >= Math.min(this.slow[1], this.limit)) {
      this.slow = null;
      this.rested = this.slowsPreVotes ? frame : frame + restAfterSlow;
    }
    let next = this.shown + passed * (lag > 60 ? 1.5 : lag < -20 ? 0.8 : 1);
    if (!this.slow && this.isSlowing && frame > this.rested) {
      this.slow = electionIn(this.recording.between(this.shown, next + electionMax), this.shown, next, this.slowsPreVotes);
      if (this.slow) next = Math.max(this.shown, this.slow[0]);
    } else if (this.slow) {
      next = this.shown + passed * this.pace;
    }
    this.pace = this.slow ? Math.min(1, Math.max(slowestPace, (this.slow[1] - this.slow[0]) / slowSpan)) : 1;
    return (this.shown = Math.min(next, Math.max(goal, this.shown)));
  }
}
