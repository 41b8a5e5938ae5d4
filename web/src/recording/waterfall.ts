import type { RecordedEvent, TimingEvent } from './format';

// Every node times an entry on its own clock, relative to its own append. The leader's clock is the axis. A follower's
// sync lies somewhere within the leader's round trip to it, and is drawn in the middle.

export interface Bar {
  kind: 'network' | 'disk' | 'wait' | 'apply';
  from: number;
  to: number;
}

export interface Row {
  label: string;
  bars: Bar[];
  /** Measured durations in words. */
  text: string;
  /** The commit waited for this row. */
  isCritical?: boolean;
}

export interface Waterfall {
  rows: Row[];
  from: number;
  to: number;
  summary: string;
}

export function timingsOf(events: Iterable<RecordedEvent>): TimingEvent[] {
  const timings: TimingEvent[] = [];
  for (const event of events) if (event.k === 'timing') timings.push(event);
  return timings;
}

/** The entry closest to `index` that its leader has timed. */
export function nearestTimed(timings: readonly TimingEvent[], index: number): TimingEvent | undefined {
  return timings.filter((one) => one.acks).reduce<TimingEvent | undefined>(
    (best, one) => !best || Math.abs(one.index - index) <= Math.abs(best.index - index) ? one : best, undefined);
}

/** Null without the leader's timing. */
export function waterfallOf(all: readonly TimingEvent[], index: number, term: number, members: readonly string[]): Waterfall | null {
  const events = all.filter((one) => one.index === index && one.term === term);
  const timings = events.filter((one) => one.arrived == null);
  const leader = timings.find((one) => one.acks);
  if (!leader) return null;
  const acks = new Map(Object.entries(leader.acks ?? {}).filter(([, at]) => Number.isFinite(at)));
  const committed = leader.committed ?? undefined;
  const copies = [
    leaderCopy(leader),
    ...[...new Set([...members, ...acks.keys()])].filter((name) => name !== leader.n)
      .map((name) => followerCopy(name, acks.get(name), timings.find((one) => one.n === name)?.synced ?? undefined)),
  ].sort((a, b) => a.end - b.end || 0);
  const critical = committed === undefined ? undefined : copies.findLast((copy) => copy.end <= committed);
  const rows: Row[] = copies.map((copy) => ({ ...copy.row, isCritical: copy === critical }));
  let summary = 'The leader did not see this entry committed.';
  if (committed !== undefined) {
    const client = clientRows(leader, committed, timings, acks, events.find((one) => one.arrived != null));
    rows.unshift(...client.before);
    rows.push({ label: 'Majority', bars: [{ kind: 'wait', from: 0, to: committed }], text: `committed after ${ms(committed)}` }, ...client.after);
    summary = `${client.summary} ${critical ? `The commit waited for ${critical.cause}.` : ''}`.trim();
  }
  const bars = rows.flatMap((row) => row.bars);
  return { rows, summary, from: Math.min(0, ...bars.map((bar) => bar.from)), to: Math.max(0.001, ...bars.map((bar) => bar.to)) };
}

interface Copy {
  row: Row;
  /** When the leader knew that it was on disk. */
  end: number;
  cause: string;
}

function leaderCopy({ n, synced }: TimingEvent): Copy {
  const label = `${n} (leader)`;
  if (synced == null) return { row: { label, bars: [], text: 'sync not finished' }, end: Infinity, cause: '' };
  return { row: { label, bars: [{ kind: 'disk', from: 0, to: synced }], text: `disk ${ms(synced)}` }, end: synced, cause: `the disk of ${n}` };
}

function followerCopy(label: string, ack: number | undefined, synced: number | undefined): Copy {
  if (ack === undefined) return { row: { label, bars: [], text: 'no acknowledgement in time' }, end: Infinity, cause: '' };
  if (synced === undefined) {
    return { row: { label, bars: [{ kind: 'wait', from: 0, to: ack }], text: `round trip ${ms(ack)}` }, end: ack, cause: `the acknowledgement of ${label}` };
  }
  // The acknowledgement can leave before the follower notes its sync.
  const disk = Math.min(synced, ack);
  const way = (ack - disk) / 2;
  const bars: Bar[] = [{ kind: 'network', from: 0, to: way }, { kind: 'disk', from: way, to: way + disk }, { kind: 'network', from: way + disk, to: ack }];
  return {
    row: { label, bars, text: `network ${ms(ack - disk)}, disk ${ms(disk)}` }, end: ack,
    cause: disk >= ack - disk ? `the disk of ${label}` : `the round trip to ${label}`,
  };
}

/** The way from the node that took the request to the leader, and back. */
function clientRows(leader: TimingEvent, committed: number, timings: readonly TimingEvent[], acks: Map<string, number>, request?: TimingEvent) {
  const origin = leader.via ? timings.find((one) => one.n === leader.via) : leader;
  if (origin?.proposed == null || origin.done == null) {
    const summary = leader.via ? `${leader.via} forwarded this write, but its own timing is missing.` : `${leader.n} committed this entry in ${ms(committed)}.`;
    return { before: [], after: [], summary };
  }
  const { n, proposed, synced } = origin;
  const done = request?.responded == null ? origin.done : proposed + request.responded;
  const way = ((acks.get(n) ?? 0) - (synced ?? 0)) / 2;
  // Where the origin's append lies on the axis: the request precedes the leader's append, and the response follows the commit.
  const offset = origin === leader ? 0 : Math.min(-proposed, Math.max(way, committed - done));
  const [start, end] = [offset + proposed, Math.max(committed, offset + done)];
  const about = origin === leader ? '' : 'about ';
  const waited = request?.arrived == null ? null : -request.arrived;
  const before: Row[] = [waited === null
    ? { label: `Client → ${n}`, bars: [], text: 'arrival not timed' }
    : { label: `Client → ${n}`, bars: [{ kind: 'network', from: start - waited, to: start }], text: `read, checked and queued in ${ms(waited)}` }];
  if (origin !== leader) before.push({ label: `${n} → ${leader.n}`, bars: [{ kind: 'network', from: start, to: 0 }], text: `forwarded in about ${ms(-start)}` });
  const after: Row = {
    label: `Response from ${n}`, bars: [{ kind: 'apply', from: committed, to: end }],
    text: `${waited === null ? 'applied' : 'sent'} ${about}${ms(end - committed)} later`,
  };
  const summary = `This write took ${ms((waited ?? 0) + done - proposed)} on ${n}, from ${waited === null ? 'proposal' : 'arrival'} to response.`;
  return { before, after: [after], summary: (waited ?? 0) > done - proposed ? `${summary} Most of that passed before it was proposed.` : summary };
}

function ms(value: number): string {
  return `${value < 1 ? value.toFixed(2) : value < 100 ? value.toFixed(1) : Math.round(value)} ms`;
}
