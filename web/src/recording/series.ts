import { knowsCommit, ClusterState, type NodeState } from './cluster';
import type { MetricsEvent, Percentiles, RecordedEvent } from './format';
import type { Recording } from './recording';

/** What is kept of each node. Of several values in one slot the mean is kept, or the highest where peaks are what matters. */
const merging = {
  writes: 'mean', reads: 'mean',
  write50: 'mean', write90: 'mean', write99: 'highest',
  read50: 'mean', read90: 'mean', read99: 'highest',
  sync50: 'mean', sync90: 'mean', sync99: 'highest',
  behind: 'highest', store: 'mean', log: 'mean', entries: 'mean', keys: 'mean', memory: 'mean', cpu: 'mean',
  running: 'highest',
} as const;

export type FigureName = keyof typeof merging;

const names = Object.keys(merging) as FigureName[];

/** Slots of time, from fine and short to coarse and long. A node takes 0.2 MB, for a day as for a minute. */
const tiers = [
  { step: 2000, slots: 160 },
  { step: 10_000, slots: 400 },
  { step: 60_000, slots: 1500 },
] as const;

const nodesMax = 32;
const changesMax = 200;
/** Figures come once a second. A rate over a longer pause would hide that nobody knows what happened in it. */
const pauseMax = 10_000;

export interface LeaderChange {
  t: number;
  node: string;
  term: number;
}

/** Points for a chart: seconds, and for each node a value or null at each of them. */
export interface Points {
  x: number[];
  y: (number | null)[][];
}

/** The figures of all nodes over a day, in bounded memory. Takes them in any order; what came before is not counted twice. */
export class Series {
  private readonly nodes = new Map<string, Slots[]>();
  private readonly before = new Map<string, MetricsEvent>();
  private changes: LeaderChange[] = [];
  /** The latest term in which each node knew a leader. */
  private readonly ledTerms = new Map<string, number>();

  get nodeNames(): string[] {
    return [...this.nodes.keys()];
  }

  /** Time of the oldest figure; Infinity while there is none. */
  get from(): number {
    let from = Infinity;
    for (const tiers of this.nodes.values()) for (const slots of tiers) from = Math.min(from, slots.from);
    return from;
  }

  /** Takes figures and elections; `state` is the cluster before the event. True when there is something new to draw. */
  see(event: RecordedEvent, state: ClusterState): boolean {
    if (event.k === 'metrics') return this.take(event, state);
    if (event.k !== 'state') return false;
    const [leader, term] = [event.role === 'leader' ? event.n : event.leader, event.term ?? 0];
    if (!leader) return false;
    // A winner loses its recording when it restarts, so its followers count as witnesses too. The first leader that a node knows of may
    // have been elected long before, unless it is the node itself.
    const before = this.ledTerms.get(event.n);
    const own = state.nodes.get(event.n);
    const isClustersFirst = term === 1 || (own?.last === 0 && Math.min(...this.ledTerms.values()) >= term);
    const isElection = before === undefined ? leader === event.n && own?.told != null && !isClustersFirst : term > before;
    this.ledTerms.set(event.n, term);
    if (isElection) this.takeLeader({ t: event.t, node: leader, term });
    return false;
  }

  /** Takes over what another one knows and this one does not. */
  merge(other: Series): void {
    for (const [name, slots] of other.nodes) {
      const own = this.slotsOf(name);
      slots.forEach((one, tier) => own?.[tier]?.merge(one));
    }
    for (const change of other.changes) this.takeLeader(change);
  }

  private take(event: MetricsEvent, state: ClusterState): boolean {
    const node = this.slotsOf(event.n);
    const before = this.before.get(event.n);
    if (!node || (before && event.t <= before.t)) return false;
    this.before.set(event.n, event);
    const own = state.nodes.get(event.n);
    const known = own?.told == null ? {} : { entries: own.last - own.start, running: own.members.length - own.unconnected.length };
    const values = { ...valuesOf(event, before, entriesBehind(event.n, state)), ...known };
    for (const slots of node) slots.add(event.t, values);
    return true;
  }

  /** Elections by their terms: a term has one leader. */
  private takeLeader(change: LeaderChange): void {
    const at = this.changes.findIndex((one) => one.term >= change.term);
    const known = this.changes[at]?.term === change.term ? this.changes[at] : undefined;
    if (known && known.t <= change.t) return;
    this.changes.splice(at < 0 ? this.changes.length : at, known ? 1 : 0, change);
    if (this.changes.length > changesMax) this.changes.shift();
  }

  leaderChanges(from: number, to: number): LeaderChange[] {
    return this.changes.filter((one) => one.t >= from && one.t <= to);
  }

  /** One figure of some nodes in a span of time, as fine as it is kept for so long. */
  points(nodes: readonly string[], figure: FigureName, from: number, to: number): Points {
    const tier = tierFor(to - from);
    const { step } = tiers[tier] as (typeof tiers)[number];
    const first = Math.ceil(from / step);
    // The newest slot is still filling.
    const last = Math.max(first, Math.floor(to / step) - 1);
    const x = Array.from({ length: last - first + 1 }, (_, index) => ((first + index + 0.5) * step) / 1000);
    return { x, y: nodes.map((node) => this.nodes.get(node)?.[tier]?.read(figure, first, last) ?? x.map(() => null)) };
  }

  /** Removes the points at which a running node's share is unknown, because their sum would look like the cluster's total. */
  whereComplete(nodes: readonly string[], lines: Points['y'], from: number, to: number): Points['y'] {
    const running = this.points(nodes, 'running', from, to).y;
    const isComplete = (at: number) => running.every((line) => (line[at] ?? 0) <= lines.filter((one) => one[at] != null).length);
    const complete = lines[0]?.map((_, at) => isComplete(at)) ?? [];
    return lines.map((line) => line.map((value, at) => complete[at] ? value : null));
  }

  /** The newest value that is not older than some seconds, or null: an old one would look like a present one. */
  latest(node: string, figure: FigureName, now: number): number | null {
    return this.nodes.get(node)?.[0]?.latest(figure, now) ?? null;
  }

  private slotsOf(name: string): Slots[] | null {
    let slots = this.nodes.get(name);
    if (!slots && this.nodes.size < nodesMax) this.nodes.set(name, slots = tiers.map((tier) => new Slots(tier.step, tier.slots)));
    return slots ?? null;
  }
}

/** The figures that a recording tells of. */
export function seriesOf(recording: Recording): Series {
  const series = new Series();
  const state = new ClusterState();
  for (let index = 0; index < recording.length; index++) {
    const event = recording.event(index) as RecordedEvent;
    if (event.k !== 'state' && event.k !== 'metrics' && event.k !== 'reach') continue;
    series.see(event, state);
    state.apply(event);
  }
  return series;
}

export function stepOf(span: number): number {
  return (tiers[tierFor(span)] as (typeof tiers)[number]).step;
}

function tierFor(span: number): number {
  const tier = tiers.findIndex(({ step, slots }) => span <= step * (slots - 1));
  return tier < 0 ? tiers.length - 1 : tier;
}

type Values = Partial<Record<FigureName, number>>;

function valuesOf(event: MetricsEvent, before: MetricsEvent | undefined, behind: number | undefined): Values {
  const pause = before ? event.t - before.t : Infinity;
  const hasRestarted = Number(event.uptime_seconds) < Number(before?.uptime_seconds);
  const rate = (name: string): number | undefined => {
    const [now, then] = [event[name], before?.[name]];
    // A counter that fell belongs to a node that the lab restarted within its process.
    if (typeof now !== 'number' || typeof then !== 'number' || now < then || hasRestarted || pause > pauseMax) return undefined;
    return ((now - then) * 1000) / pause;
  };
  const figure = (name: string) => typeof event[name] === 'number' ? event[name] as number : undefined;
  const part = (name: string, which: keyof Percentiles) => (event[name] as Percentiles | undefined)?.[which];
  return {
    writes: rate('writes'), reads: rate('reads'),
    write50: part('write_ms', 'p50'), write90: part('write_ms', 'p90'), write99: part('write_ms', 'p99'),
    read50: part('read_ms', 'p50'), read90: part('read_ms', 'p90'), read99: part('read_ms', 'p99'),
    sync50: part('sync_ms', 'p50'), sync90: part('sync_ms', 'p90'), sync99: part('sync_ms', 'p99'),
    behind, store: figure('store_bytes'), log: figure('log_bytes'), keys: figure('keys'), memory: figure('memory_bytes'), cpu: figure('cpu'),
  };
}

/**
 * Committed entries that a follower has not applied: those that it lacks, as the leader counts them, and those that it has but not
 * applied, as it counts itself. Each is told in one piece, so that two nodes' different moments are never subtracted.
 */
export function entriesBehind(name: string, state: ClusterState): number | undefined {
  const node = state.nodes.get(name);
  const { leader } = state;
  if (!node || !leader || leader === node || leader.told === null || !knowsCommit(leader)) return undefined;
  const peer = leader.peers?.[name];
  // A new leader knows nothing of a follower that has not answered it yet.
  if (!peer || peer.match === 0) return Math.max(0, leader.commit - node.applied);
  return Math.max(0, leader.commit - peer.match) + unapplied(node);
}

function unapplied(node: NodeState): number {
  return Math.max(0, node.commit - node.applied);
}

const width = names.length;

/** A ring of time slots. */
class Slots {
  /** The number of the slot that stands at each place, so that old ones are known as such. */
  private readonly stamps: Float64Array;
  private readonly values: Float32Array;
  private readonly counts: Uint16Array;

  constructor(private readonly step: number, private readonly size: number) {
    this.stamps = new Float64Array(size).fill(-1);
    this.values = new Float32Array(size * width);
    this.counts = new Uint16Array(size * width);
  }

  merge(other: Slots): void {
    for (let at = 0; at < this.size; at++) {
      const [own, others] = [this.stamps[at] as number, other.stamps[at] as number];
      if (own > others) continue;
      this.stamps[at] = others;
      for (let place = at * width; place < (at + 1) * width; place++) {
        // A page may have heard a node's figures before it heard who leads: then it knows some of them only.
        if (own === others && (this.counts[place] as number) > 0) continue;
        this.values[place] = other.values[place] as number;
        this.counts[place] = other.counts[place] as number;
      }
    }
  }

  get from(): number {
    let first = Infinity;
    for (const stamp of this.stamps) if (stamp >= 0 && stamp < first) first = stamp;
    return first * this.step;
  }

  add(t: number, values: Values): void {
    const slot = Math.floor(t / this.step);
    const at = slot % this.size;
    if ((this.stamps[at] as number) > slot) return;
    if (this.stamps[at] !== slot) {
      this.stamps[at] = slot;
      this.counts.fill(0, at * width, (at + 1) * width);
    }
    names.forEach((name, index) => {
      const value = values[name];
      if (value === undefined || !Number.isFinite(value)) return;
      const place = at * width + index;
      const count = this.counts[place] as number;
      const old = this.values[place] as number;
      if (count === 0) this.values[place] = value;
      else this.values[place] = merging[name] === 'highest' ? Math.max(old, value) : old + (value - old) / (count + 1);
      if (count < 0xffff) this.counts[place] = count + 1;
    });
  }

  read(name: FigureName, first: number, last: number): (number | null)[] {
    const index = names.indexOf(name);
    const result: (number | null)[] = [];
    for (let slot = first; slot <= last; slot++) result.push(this.at(slot, index));
    // Figures that came a moment late leave a short slot empty; anything longer is a gap that is shown.
    for (let at = 1; this.step < pauseMax && at < result.length - 1; at++) {
      const [before, after] = [result[at - 1], result[at + 1]];
      if (result[at] === null && before != null && after != null) result[at] = (before + after) / 2;
    }
    return result;
  }

  latest(name: FigureName, now: number): number | null {
    const index = names.indexOf(name);
    const newest = Math.floor(now / this.step);
    for (let slot = newest + 1; slot > newest - 3; slot--) {
      const value = this.at(slot, index);
      if (value !== null) return value;
    }
    return null;
  }

  private at(slot: number, index: number): number | null {
    const at = slot % this.size;
    return this.stamps[at] === slot && (this.counts[at * width + index] as number) > 0 ? this.values[at * width + index] as number : null;
  }
}
