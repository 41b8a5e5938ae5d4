import { clusterNow } from '../../live';
import type { Recording } from '../../recording/recording';
import { liveDelay, type Player } from '../cluster/player';

/** Recorded time for each real one. */
export const paces = [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10] as const;

export function paceText(pace: number): string {
  return pace < 1 ? `1/${Math.round(1 / pace)} ×` : `${pace} ×`;
}

/** A recording may begin with events that draw nothing. */
function firstState(recording: Recording): number {
  for (const event of recording) if (event.k === 'state' && event.members) return event.t;
  return recording.from;
}

/** Plays a recording: any time, any pace, or along with the living cluster. */
export class TimePlayer implements Player {
  pace: number = 1;
  isPlaying = false;
  /** Follows the living cluster. */
  isNow: boolean;
  shown: number;
  private frame = performance.now();

  constructor(readonly recording: Recording, readonly isLive: boolean) {
    this.isNow = isLive;
    this.shown = isLive ? this.end : firstState(recording);
  }

  get end(): number {
    return this.isLive ? clusterNow() - liveDelay : this.recording.to;
  }

  now(): number {
    const frame = performance.now();
    const passed = Math.min(frame - this.frame, 250);
    this.frame = frame;
    if (this.isNow) this.shown = this.end;
    else if (this.isPlaying) {
      this.shown += passed * this.pace;
      if (this.shown >= this.end) this.arrive();
    }
    return this.shown;
  }

  seek(t: number): void {
    this.isNow = false;
    this.shown = Math.max(this.recording.from, Math.min(t, this.end));
  }

  toNow(): void {
    this.isPlaying = false;
    this.isNow = this.isLive;
    if (this.isLive) this.pace = 1;
    this.shown = this.end;
  }

  /** At the end of a file the picture stands; in a living cluster it goes on with it. */
  private arrive(): void {
    this.shown = this.end;
    this.isPlaying = false;
    if (!this.isLive) return;
    this.isNow = true;
    this.pace = 1;
  }
}
