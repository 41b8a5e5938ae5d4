import type { RecordedEvent, Role } from './format';
import type { Recording } from './recording';
import { Story } from './words';

// What a timeline shows: what each node was from when to when, and what went wrong meanwhile.

export interface Span {
  from: number;
  to: number;
  role: Role;
  term: number;
  up: boolean;
}

export interface Band {
  id: string;
  from: number;
  /** Infinity while it lasts. */
  to: number;
  text: string;
}

export interface Mark {
  t: number;
  text: string;
}

/** The own recording of a node that lived before it. */
export interface Beginning {
  node: string;
  t: number;
  /** Its process began then; the one before took its recording along. */
  isStart: boolean;
}

export interface Lanes {
  nodes: Map<string, Span[]>;
  faults: Band[];
  violations: Mark[];
  phases: Mark[];
  /** Recordings that begin later than the first one. */
  late: Beginning[];
  /** What tells the story, without messages and figures. */
  story: RecordedEvent[];
}

/** Nodes tell all of their state so often: recordings that begin closer together are equally long. */
const lateMin = 10_000;

export function lanesOf(recording: Recording): Lanes {
  const lanes: Lanes = { nodes: new Map(), faults: [], violations: [], phases: [], late: [], story: [] };
  const faults = new Map<string, Band>();
  const told = new Set<string>();
  const started = new Set<string>();
  const story = new Story();
  for (const event of recording) {
    if (story.takes(event) || event.k === 'operation') lanes.story.push(event);
    switch (event.k) {
      case 'note': if (event.event === 'started') started.add(event.n); break;
      case 'state': case 'reach': {
        if (event.k === 'state' && !told.has(event.n)) {
          told.add(event.n);
          // Who begins in term 0 has no past.
          if (event.t - recording.from > lateMin && event.term) lanes.late.push({ node: event.n, t: event.t, isStart: started.has(event.n) });
        }
        const spans = lanes.nodes.get(event.n) ?? [];
        lanes.nodes.set(event.n, spans);
        const last = spans.at(-1);
        // That a node is reachable says nothing about its role.
        if (!last && event.k === 'reach' && event.up) break;
        const role = (event.k === 'state' ? event.role : undefined) ?? last?.role ?? 'follower';
        const term = (event.k === 'state' ? event.term : undefined) ?? last?.term ?? 0;
        const up = event.k === 'reach' ? event.up : last?.up ?? true;
        if (last && last.role === role && last.term === term && last.up === up) break;
        if (last) last.to = event.t;
        // A node that failed before the page was opened has no recording of its own.
        const from = !last && event.k === 'reach' ? Math.max(recording.from, event.seen ?? event.t) : event.t;
        spans.push({ from, to: Infinity, role, term, up });
        break;
      }
      case 'fault': {
        if (faults.has(event.id)) break;
        const band = { id: event.id, from: event.t, to: event.until ?? Infinity, text: event.text };
        faults.set(event.id, band);
        lanes.faults.push(band);
        break;
      }
      case 'healed': {
        const band = faults.get(event.id);
        if (band && event.t < band.to) band.to = event.t;
        break;
      }
      case 'violation': lanes.violations.push({ t: event.t, text: `${event.invariant}: ${event.text}` }); break;
      case 'phase': lanes.phases.push({ t: event.t, text: event.text }); break;
    }
  }
  return lanes;
}

/** Why some lanes begin later than others. */
export function lateText(late: readonly Beginning[], clock: (t: number) => string): string {
  const parts = late.filter((one) => one.isStart).map(({ node, t }) => `${node} did before ${clock(t)} (when it was started)`);
  // Full recordings forget their oldest events, each at its own pace.
  const cut = late.filter((one) => !one.isStart).map((one) => one.node);
  if (cut.length > 0) parts.push(`${cut.join(', ')} did before ${cut.length > 1 ? 'their lanes begin' : 'its lane begins'}`);
  return `What ${parts.join(', and ')} is only known from the other nodes.`;
}

/** Bands under each other, so that those at the same time do not hide one another: the row of each. */
export function rowsOf(bands: readonly Band[], rowsMax: number): number[] {
  const ends: number[] = [];
  return bands.map((band) => {
    let row = ends.findIndex((end) => end <= band.from);
    if (row < 0) row = Math.min(ends.length, rowsMax - 1);
    ends[row] = Math.max(ends[row] ?? 0, band.to);
    return row;
  });
}
