/** What became of one write: it is there; it is not, for sure; nobody can say. */
export type Fate = 'written' | 'refused' | 'unknown';

export interface Write {
  /** When it was sent and when that was known, in milliseconds. Without an end it is still under way. */
  from: number;
  to: number | null;
  fate: Fate | null;
  /** What the node said, when it was not written. */
  text: string;
}

export const writesMax = 4000;

/** The writes of one lane, the oldest first; bounded. Counts go on when old writes are forgotten. */
export class Tally {
  readonly writes: Write[] = [];
  readonly counts: Record<Fate, number> = { written: 0, refused: 0, unknown: 0 };
  /** The number of the latest acknowledged write, counted from 1. */
  acknowledged = 0;
  /** The longest time without a successful write, over all that was written here. */
  private longest = 0;
  private last: number | null = null;
  private begun = 0;

  /** All writes that have ended or are under way. */
  get count(): number {
    return this.begun;
  }

  begin(now: number): Write {
    this.begun++;
    const write: Write = { from: now, to: null, fate: null, text: '' };
    this.writes.push(write);
    if (this.writes.length > writesMax) this.writes.splice(0, this.writes.length - writesMax);
    this.last ??= now;
    return write;
  }

  end(write: Write, now: number, fate: Fate, text = ''): void {
    Object.assign(write, { to: now, fate, text });
    this.counts[fate]++;
    if (fate !== 'written') return;
    this.acknowledged = this.begun - (this.writes.length - 1 - this.writes.lastIndexOf(write));
    this.longest = Math.max(this.longest, now - (this.last ?? now));
    this.last = now;
  }

  /** The longest gap until now: one that lasts counts, too, while somebody writes. */
  gap(now: number): number {
    const isWriting = this.writes.at(-1)?.to === null || now - (this.writes.at(-1)?.from ?? 0) < 2000;
    return isWriting && this.last !== null ? Math.max(this.longest, now - this.last) : this.longest;
  }

  /** Whether the longest gap is the one that still lasts. */
  isGapOpen(now: number): boolean {
    return this.gap(now) > this.longest;
  }

  /** Successful writes a second, over the last few seconds. */
  rate(now: number, span = 3000): number {
    let count = 0;
    for (let index = this.writes.length - 1; index >= 0; index--) {
      const write = this.writes[index] as Write;
      if (write.from < now - span) break;
      if (write.fate === 'written') count++;
    }
    const first = this.writes[0]?.from ?? now;
    return count / (Math.min(span, Math.max(500, now - first)) / 1000);
  }

  /** Nobody writes for a while: what follows is no gap. */
  rest(): void {
    this.last = null;
  }
}

/** What a refusal says about the write: nodes tell it (`outcome`); without an answer nobody knows. */
export function fateOf(status: number, outcome: unknown): Fate {
  if (status >= 200 && status < 300) return 'written';
  if (outcome === 'not-proposed' || outcome === 'no-effect') return 'refused';
  if (outcome === undefined && status >= 400 && status < 500) return 'refused';
  return 'unknown';
}
