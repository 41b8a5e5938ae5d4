// The recording: JSON lines, one event each, the same from a live cluster, in a file, and from the simulator.
// docs/layouts.md (Recordings) says what a line may hold. A reader skips fields and kinds that it does not know.

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'stopped' | 'mending';

/** index, term, what the entry does */
export type LogCell = readonly [index: number, term: number, text: string];

export interface Peer {
  match: number;
  next: number;
  state: string;
}

export interface Member {
  name: string;
  kind: 'voter' | 'learner';
  url: string;
  /** Where the other nodes reach it; older recordings do not tell. */
  peerUrl?: string;
}

interface Base {
  /** Milliseconds: Unix time of a live cluster, since its start in the simulator. */
  t: number;
  /** The node that tells it; in `reach` the node that is meant. */
  n: string;
  i: number;
}

export interface StateEvent extends Base {
  k: 'state';
  role?: Role;
  term?: number;
  vote?: string | null;
  leader?: string | null;
  commit?: number;
  applied?: number;
  last?: number;
  start?: number;
  timeout?: number;
  silent?: number;
  votes?: string[];
  peers?: Record<string, Peer>;
  members?: Member[];
  log?: LogCell[];
  unconnected?: string[];
}

export interface MessageEvent extends Base {
  k: 'message';
  from: string;
  m: string;
  term?: number;
  skipped?: number;
  /** The message's own fields by name, as they came. */
  [field: string]: unknown;
}

export interface NoteEvent extends Base {
  k: 'note';
  text: string;
  event?: string;
  level?: 'info' | 'warning';
  /** The member with which contact was lost or regained. */
  peer?: string;
  /** The term that it led. */
  led?: number;
  /** Milliseconds since its last message. */
  silent?: number;
}

export interface FaultEvent extends Base {
  k: 'fault';
  id: string;
  kind: string;
  text: string;
  from?: string[];
  to?: string[];
  nodes?: string[];
  /** Of a partition: whoever is in none of them speaks with all. */
  groups?: string[][];
  /** Milliseconds, share, bytes per second or factor, as the kind has it. */
  amount?: number | null;
  owner?: string;
  until?: number | null;
}

export interface HealedEvent extends Base {
  k: 'healed';
  id: string;
}

export interface LostEvent extends Base {
  k: 'lost';
  from: string;
  to: string;
  count: number;
}

export interface ReachEvent extends Base {
  k: 'reach';
  up: boolean;
  seen?: number;
  why?: string;
}

export interface Percentiles {
  p50: number;
  p90: number;
  p99: number;
}

export interface MetricsEvent extends Base {
  k: 'metrics';
  writes?: number;
  reads?: number;
  write_ms?: Percentiles;
  read_ms?: Percentiles;
  sync_ms?: Percentiles;
  /** All others by name: counters only rise, the rest are gauges. */
  [figure: string]: unknown;
}

export interface Finding {
  level: 'ok' | 'warning' | 'error';
  code?: string;
  text: string;
  advice?: string;
  /** Nothing is wrong yet. */
  advisory?: boolean;
  nodes?: string[];
}

export interface FindingsEvent extends Base {
  k: 'findings';
  findings: Finding[];
}

export interface PhaseEvent extends Base {
  k: 'phase';
  text: string;
}

export interface OperationEvent extends Base {
  k: 'operation';
  client?: string;
  text: string;
  answer?: string;
  from?: number;
  to?: number;
}

export interface ViolationEvent extends Base {
  k: 'violation';
  invariant: string;
  text: string;
}

/** Milliseconds since the node appended the entry, on its own clock. A stage that was not reached is missing. */
export interface TimingEvent extends Base {
  k: 'timing';
  index: number;
  term: number;
  /** The follower that forwarded the write. */
  via?: string | null;
  /** On the node that took the client's request; at most 0. */
  proposed?: number;
  synced?: number;
  committed?: number;
  done?: number;
  /** On the leader only. */
  acks?: Record<string, number>;
  /** A separate event has only these two: when the client's request arrived and was answered, relative to `proposed`. */
  arrived?: number;
  responded?: number;
}

export type RecordedEvent =
  | TimingEvent
  | StateEvent
  | MessageEvent
  | NoteEvent
  | FaultEvent
  | HealedEvent
  | LostEvent
  | ReachEvent
  | MetricsEvent
  | FindingsEvent
  | PhaseEvent
  | OperationEvent
  | ViolationEvent;

/** The newest version of the format that this page reads in full. */
export const versionMax = 1;

export interface Header {
  version: number;
  source: 'cluster' | 'simulator';
  title: string;
}

type Shape = 'number' | 'string' | 'boolean' | 'names' | 'object' | 'array';

/** The fields that each kind cannot do without. */
const needed: Record<string, Record<string, Shape>> = {
  state: {},
  message: { from: 'string', m: 'string' },
  note: { text: 'string' },
  fault: { id: 'string', kind: 'string', text: 'string' },
  healed: { id: 'string' },
  lost: { from: 'string', to: 'string', count: 'number' },
  reach: { up: 'boolean' },
  metrics: {},
  findings: { findings: 'array' },
  timing: { index: 'number', term: 'number' },
  phase: { text: 'string' },
  operation: { text: 'string' },
  violation: { invariant: 'string', text: 'string' },
};

/** Fields that may be missing or null, but are of this shape when they are there. */
const optional: Record<string, Shape> = {
  role: 'string', term: 'number', vote: 'string', leader: 'string', commit: 'number', applied: 'number', last: 'number',
  start: 'number', timeout: 'number', silent: 'number', votes: 'names', peers: 'object', members: 'array', log: 'array', unconnected: 'names',
  event: 'string', level: 'string', nodes: 'names', owner: 'string', until: 'number', seen: 'number', why: 'string',
  client: 'string', answer: 'string', amount: 'number', peer: 'string', led: 'number',
  via: 'string', proposed: 'number', synced: 'number', committed: 'number', done: 'number', acks: 'object',
  arrived: 'number', responded: 'number',
};

function has(value: unknown, shape: Shape): boolean {
  switch (shape) {
    case 'names': return Array.isArray(value) && value.every((one) => typeof one === 'string');
    case 'array': return Array.isArray(value);
    case 'object': return typeof value === 'object' && value !== null && !Array.isArray(value);
    case 'number': return typeof value === 'number' && Number.isFinite(value);
    default: return typeof value === shape;
  }
}

function isCell(cell: unknown): boolean {
  return Array.isArray(cell) && typeof cell[0] === 'number' && typeof cell[1] === 'number' && typeof cell[2] === 'string';
}

/** The limit of `Date`. Far beyond it, adding a millisecond no longer changes a number. */
const timeMax = 8.64e15;
const textCharactersMax = 2000;

export function shortened(text: string, charactersMax = textCharactersMax): string {
  return text.length > charactersMax ? `${text.slice(0, charactersMax).replace(/[\ud800-\udbff]$/, '')}…` : text;
}

/** One event, or null when it is none that this page knows; fields of another shape than expected are left out. */
export function readEvent(value: unknown): RecordedEvent | null {
  if (!has(value, 'object')) return null;
  const event = value as Record<string, unknown>;
  const kind = event.k;
  if (typeof kind !== 'string' || !Object.hasOwn(needed, kind) || !has(event.t, 'number')) return null;
  if (Math.abs(event.t as number) > timeMax) return null;
  if (typeof event.n !== 'string') event.n = '';
  if (!has(event.i, 'number')) event.i = 0;
  const fields = needed[kind] as Record<string, Shape>;
  for (const name in fields) if (!has(event[name], fields[name] as Shape)) return null;
  if (kind === 'message' || kind === 'metrics') return event as unknown as RecordedEvent;
  const { until } = event;
  for (const name in event) {
    const shape = optional[name];
    if (shape && event[name] !== null && !has(event[name], shape)) delete event[name];
    else if (typeof event[name] === 'string') event[name] = shortened(event[name]);
  }
  if (kind === 'state') tidyState(event as unknown as StateEvent);
  if (kind === 'fault') {
    for (const name of ['from', 'to']) if (!has(event[name], 'names')) delete event[name];
    if (typeof until === 'string') event.until = Date.parse(until) || null;
    if (!Array.isArray(event.groups) || !event.groups.every((group) => has(group, 'names'))) delete event.groups;
  }
  return event as unknown as RecordedEvent;
}

function tidyState(event: StateEvent): void {
  if (event.log) event.log = event.log.filter(isCell);
  if (event.members) event.members = event.members.filter((one) => has(one, 'object') && typeof one.name === 'string');
  for (const name in event.peers) {
    const peer = event.peers[name];
    if (!has(peer, 'object') || !has(peer?.match, 'number') || !has(peer?.next, 'number')) delete event.peers[name];
  }
}

/** One line; null when it is broken or of an unknown kind. */
export function readLine(line: string): RecordedEvent | null {
  try {
    return readEvent(JSON.parse(line));
  } catch {
    return null;
  }
}

export function readHeader(line: string): Header | null {
  try {
    const header = JSON.parse(line) as Record<string, unknown>;
    if (header?.kvorum !== 'recording' || typeof header.version !== 'number') return null;
    return {
      version: header.version,
      source: header.source === 'simulator' ? 'simulator' : 'cluster',
      title: typeof header.title === 'string' ? shortened(header.title) : '',
    };
  } catch {
    return null;
  }
}
