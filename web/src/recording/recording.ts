import { ClusterState } from './cluster';
import type { RecordedEvent, StateEvent } from './format';

/** Events between two kept states; a jump to any time replays at most this many. */
const checkpointEvents = 4096;
/** Milliseconds between two states that are left of a time long ago. */
const thinnedSpan = 1000;

/** Events in the order of their time, and the state of the cluster at any of them. Bounded: the oldest messages go first. */
export class Recording {
  private events: RecordedEvent[] = [];
  /** Checkpoint k is the state before event k * checkpointEvents. */
  private checkpoints: ClusterState[] = [new ClusterState()];
  /** Where the last question ended: playing goes on from there. */
  private cursor: { index: number; state: ClusterState } | null = null;
  /** Events that had to go because there were too many. */
  dropped = 0;

  constructor(private readonly eventsMax = 250_000) {}

  get length(): number {
    return this.events.length;
  }

  get from(): number {
    return this.events[0]?.t ?? 0;
  }

  get to(): number {
    return this.events.at(-1)?.t ?? 0;
  }

  [Symbol.iterator](): IterableIterator<RecordedEvent> {
    return this.events[Symbol.iterator]();
  }

  event(index: number): RecordedEvent | undefined {
    return this.events[index];
  }

  /** Adds events in any order; those that are there already stay single. */
  add(events: readonly RecordedEvent[]): void {
    let changed = this.events.length;
    if (events.length > 1000) changed = this.merge(events);
    else for (const event of events) changed = Math.min(changed, this.insert(event));
    this.forget(changed);
    if (this.events.length > this.eventsMax) this.trim();
  }

  /** The index of the first event later than t: as many events have happened until then. */
  after(t: number): number {
    let low = 0;
    let high = this.events.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.events[middle] as RecordedEvent).t <= t) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The cluster when the first `count` events have happened. Do not change it. */
  stateAfter(count: number): ClusterState {
    const end = Math.max(0, Math.min(count, this.events.length));
    let index = Math.min(Math.floor(end / checkpointEvents), this.checkpoints.length - 1) * checkpointEvents;
    let state: ClusterState;
    if (this.cursor && this.cursor.index <= end && this.cursor.index >= index) {
      if (this.cursor.index === end) return this.cursor.state;
      ({ index, state } = this.cursor);
    } else {
      state = this.checkpoints[index / checkpointEvents] as ClusterState;
    }
    state = state.copy();
    for (; index < end; index++) {
      if (index === this.checkpoints.length * checkpointEvents) this.checkpoints.push(state.copy());
      state.apply(this.events[index] as RecordedEvent);
    }
    this.cursor = { index: end, state };
    return state;
  }

  stateAt(t: number): ClusterState {
    return this.stateAfter(this.after(t));
  }

  /** The index of an event that is in it, or -1. */
  indexOf(event: RecordedEvent): number {
    for (let index = this.after(event.t) - 1; index >= 0 && this.events[index]?.t === event.t; index--) {
      if (isSame(this.events[index] as RecordedEvent, event)) return index;
    }
    return -1;
  }

  /** Events later than `from`, up to and with `to`. */
  between(from: number, to: number): RecordedEvent[] {
    return this.events.slice(this.after(from), this.after(to));
  }

  clear(): void {
    this.events = [];
    this.checkpoints = [new ClusterState()];
    this.cursor = null;
    this.dropped = 0;
  }

  private insert(event: RecordedEvent): number {
    // Most are the newest; after a lost connection some come again.
    let index = event.t >= this.to ? this.events.length : this.after(event.t);
    while (index > 0 && compare(this.events[index - 1] as RecordedEvent, event) > 0) index--;
    const before = this.events[index - 1];
    if (before && isSame(before, event)) return this.events.length;
    if (index === this.events.length) this.events.push(event);
    else this.events.splice(index, 0, event);
    return index;
  }

  private merge(events: readonly RecordedEvent[]): number {
    const all = [...this.events, ...events].sort(compare);
    this.events = all.filter((event, index) => index === 0 || !isSame(all[index - 1] as RecordedEvent, event));
    return 0;
  }

  private forget(from: number): void {
    if (from >= this.events.length) return;
    const whole = Math.floor(from / checkpointEvents) + 1;
    if (this.checkpoints.length > whole) this.checkpoints.length = whole;
    if (this.cursor && this.cursor.index > from) this.cursor = null;
  }

  /** Takes a quarter away. The older half gives its messages, then what lies between its states; at last the oldest go. */
  private trim(): void {
    const before = this.events.length;
    const goal = Math.floor(this.eventsMax * 0.75);
    const half = Math.floor(before / 2);
    let older = this.events.slice(0, half);
    const newer = this.events.slice(half);
    if (before > goal) older = withoutMessages(older, before - goal);
    if (older.length + newer.length > goal) older = thinned(older);
    const kept = [...older, ...newer];
    const start = Math.max(0, kept.length - goal);
    const base = (this.checkpoints[0] as ClusterState).copy();
    for (let index = 0; index < start; index++) base.apply(kept[index] as RecordedEvent);
    this.events = start > 0 ? kept.slice(start) : kept;
    this.checkpoints = [base];
    this.cursor = null;
    this.dropped += before - this.events.length;
  }
}

function withoutMessages(events: RecordedEvent[], excess: number): RecordedEvent[] {
  return events.filter((event) => excess <= 0 || (event.k !== 'message' && event.k !== 'lost' && event.k !== 'timing') || excess-- <= 0);
}

/** Of states that differ only in their figures, one a second is left: with all that those before it told. */
function thinned(events: readonly RecordedEvent[]): RecordedEvent[] {
  const kept: (RecordedEvent | null)[] = [];
  const open = new Map<string, { index: number; from: number }>();
  for (let event of events) {
    if (event.k === 'metrics' && Math.floor(event.t / 1000) % 10 !== 0) continue;
    if (event.k === 'state') {
      const last = open.get(event.n);
      const former = last && (kept[last.index] as StateEvent);
      const isSameRole = former && (event.role ?? former.role) === former.role && (event.term ?? former.term) === former.term;
      if (last && isSameRole && event.t - last.from < thinnedSpan) {
        kept[last.index] = null;
        event = { ...former, ...event };
        open.set(event.n, { index: kept.length, from: last.from });
      } else {
        open.set(event.n, { index: kept.length, from: event.t });
      }
    }
    kept.push(event);
  }
  return kept.filter((event) => event !== null);
}

function compare(a: RecordedEvent, b: RecordedEvent): number {
  return a.t - b.t || (a.n < b.n ? -1 : a.n > b.n ? 1 : 0) || a.i - b.i || (a.k < b.k ? -1 : a.k > b.k ? 1 : 0);
}

function isSame(a: RecordedEvent, b: RecordedEvent): boolean {
  return a.t === b.t && a.n === b.n && a.i === b.i && a.k === b.k;
}
