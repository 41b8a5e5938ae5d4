import type {
  FaultEvent, Finding, LogCell, Member, MessageEvent, MetricsEvent, NoteEvent, Peer, ReachEvent, RecordedEvent, Role, StateEvent,
  ViolationEvent,
} from './format';

/** What is known of a node at some time. Replaced as a whole, never changed: an old one can be kept. */
export interface NodeState {
  readonly name: string;
  readonly role: Role;
  readonly term: number;
  readonly vote: string | null;
  readonly leader: string | null;
  readonly commit: number;
  readonly applied: number;
  /** Index of the last entry of the log. */
  readonly last: number;
  /** The log begins behind this index; what stands before is in the snapshot. */
  readonly start: number;
  /** Milliseconds drawn for the election timeout; 0 when it is not known. */
  readonly timeout: number;
  /** When the election timer was last reset. */
  readonly heard: number;
  /** Who voted for it, while it is a candidate. */
  readonly votes: readonly string[];
  /** How far each peer is, as the leader knows it. */
  readonly peers: Readonly<Record<string, Peer>> | null;
  /** The newest entries that were recorded, rising; there may be gaps. */
  readonly log: readonly LogCell[];
  readonly members: readonly Member[];
  /** To whom it lost its connection and has no new one. */
  readonly unconnected: readonly string[];
  /** Time of its newest state; null when there was none: simulated time begins at 0. */
  readonly told: number | null;
  /** False when whoever watches the cluster does not reach it. */
  readonly up: boolean;
  /** When `up` became false. */
  readonly lostAt?: number;
  /** When a member lost contact with it, if that alone made `up` false. Any later sign of life undoes it. */
  readonly presumedDownAt?: number;
  /** The page is disconnected, so `up` is false although the node may be running. */
  readonly isUnknown?: boolean;
  /** When it was last heard of, null if that is unknown; and why it is not reached. */
  readonly seen: number | null;
  readonly why: string;
  readonly metrics: MetricsEvent | null;
}

export interface Fault extends FaultEvent {
  /** When it was healed; null while it lasts. */
  ended: number | null;
}

export interface Loss {
  readonly t: number;
  readonly count: number;
}

/** Entries that are kept of one node's log, for scrolling back. */
export const logCellsMax = 240;
const endedFaultsMax = 100;
/** A node that is only known by what others tell is gone when they have not heard of it for so many milliseconds. */
const silenceMax = 3000;
/** A running node records its metrics every second. */
const metricsIntervalMax = 2000;
/** A dead node's last messages can arrive this long after its connection broke. */
const lastMessagesMax = 500;
/** Messages that put off an election. */
const fromLeader = new Set(['AppendEntries', 'Heartbeat', 'InstallSnapshot']);
/** A running node records its state every 10 s. */
const stateIntervalMax = 12_000;
const violationsMax = 100;

/** A cluster at some time, made of all events until then. */
export class ClusterState {
  t = 0;
  nodes = new Map<string, NodeState>();
  /** By id; those that ended stay for a while, because each node tells of them. */
  faults = new Map<string, Fault>();
  /** Messages that faults dropped, by "from>to". */
  losses = new Map<string, Loss>();
  findings: readonly Finding[] = [];
  /** When the findings were made. They are out of date if that is before `changedAt`. */
  checkedAt = 0;
  /** When a node last came, went, or changed its leader or members. */
  changedAt = 0;
  violations: readonly ViolationEvent[] = [];
  phase = '';

  /** Cheap: the parts are never changed, only replaced. */
  copy(): ClusterState {
    const copy = new ClusterState();
    copy.t = this.t;
    copy.nodes = new Map(this.nodes);
    copy.faults = new Map(this.faults);
    copy.losses = new Map(this.losses);
    copy.findings = this.findings;
    copy.checkedAt = this.checkedAt;
    copy.changedAt = this.changedAt;
    copy.violations = this.violations;
    copy.phase = this.phase;
    return copy;
  }

  apply(event: RecordedEvent): void {
    if (event.t > this.t) this.t = event.t;
    if (event.t > this.changedAt && outdatesFindings(event, this.nodes.get(event.n))) this.changedAt = event.t;
    switch (event.k) {
      case 'state':
        this.nodes.set(event.n, withState(alive(this.node(event.n)), event));
        this.hearOfOthers(event);
        break;
      case 'message': this.hear(event); break;
      case 'note': this.hearOfContact(event); break;
      case 'reach': this.nodes.set(event.n, withReach(this.node(event.n), event)); break;
      case 'metrics': this.nodes.set(event.n, { ...alive(this.node(event.n)), metrics: event }); break;
      case 'fault': this.begin(event); break;
      case 'healed': this.end(event.id, event.t); break;
      case 'lost': {
        const link = `${event.from}>${event.to}`;
        this.losses.set(link, { t: event.t, count: (this.losses.get(link)?.count ?? 0) + event.count });
        break;
      }
      case 'findings': [this.findings, this.checkedAt] = [event.findings, event.t]; break;
      case 'phase': this.phase = event.text; break;
      case 'violation': this.violations = [...this.violations, event].slice(-violationsMax); break;
    }
  }

  /** Faults that last, the oldest first. */
  get activeFaults(): Fault[] {
    return [...this.faults.values()].filter((fault) => fault.ended === null);
  }

  /** The leader with the highest term that is reached, if there is one. */
  get leader(): NodeState | null {
    let leader: NodeState | null = null;
    for (const node of this.nodes.values()) {
      if (node.role === 'leader' && node.up && (!leader || node.term > leader.term)) leader = node;
    }
    return leader;
  }

  /** The highest commit index of a reachable node, which a new leader may not know yet. Null if none knows its own. */
  get committed(): number | null {
    const known = [...this.nodes.values()].filter((node) => node.up && knowsCommit(node));
    return known.length > 0 ? known.reduce((highest, node) => Math.max(highest, node.commit), 0) : null;
  }

  /** Who belongs to the cluster, as the node knows that has committed most. */
  get members(): readonly Member[] {
    let best: NodeState | null = null;
    for (const node of this.nodes.values()) {
      if (node.members.length > 0 && (!best || node.commit > best.commit)) best = node;
    }
    return best?.members ?? [];
  }

  /** Members, and whoever else runs; before anybody told who is a member, whoever was heard of. */
  get present(): NodeState[] {
    const members = new Set(this.members.map((one) => one.name));
    return [...this.nodes.values()].filter((node) => members.size === 0 || members.has(node.name) || isRunningOutside(node, this.t));
  }

  get presentNames(): string[] {
    return this.present.map((node) => node.name);
  }

  private node(name: string): NodeState {
    return this.nodes.get(name) ?? unknownNode(name);
  }

  /** A node whose own recording is missing is known by what the others tell of it. */
  private hearOfOthers({ t, term = 0, leader, commit = 0, peers, members = [] }: StateEvent): void {
    for (const { name } of members) if (!this.nodes.has(name)) this.nodes.set(name, unknownNode(name));
    for (const node of this.nodes.values()) {
      if (node.told !== null) continue;
      const isLeader = node.name === leader;
      const last = isLeader ? commit : peers?.[node.name]?.match ?? node.last;
      const known = { ...node, last, commit: Math.max(node.commit, Math.min(last, commit)) };
      if (isLeader) this.nodes.set(node.name, { ...known, role: 'leader', term, seen: node.up ? t : node.seen });
      else this.nodes.set(node.name, { ...known, role: leader || term > node.term ? 'follower' : node.role });
    }
  }

  /** Reachability is recorded only while a page is open. For other times, a node that records nothing is down once a member has lost it. */
  private hearOfContact({ event, peer = '', t }: NoteEvent): void {
    const node = this.nodes.get(peer);
    if (!node) return;
    const isSilent = node.told === null || (node.metrics !== null && t - node.metrics.t > metricsIntervalMax);
    if (event === 'contact-lost' && node.up && isSilent) this.nodes.set(peer, { ...node, up: false, lostAt: undefined, presumedDownAt: t });
    else if (event === 'contact-regained' && node.presumedDownAt !== undefined) this.nodes.set(peer, { ...alive(node), seen: t });
  }

  private hear(event: MessageEvent): void {
    const sender = this.nodes.get(event.from);
    if (sender && (sender.told === null || !sender.up)) {
      const isBack = event.t - (sender.presumedDownAt ?? Infinity) > lastMessagesMax;
      this.nodes.set(event.from, { ...isBack ? alive(sender) : sender, seen: Math.max(sender.seen ?? 0, event.t) });
    }
    const node = this.nodes.get(event.n);
    if (!node) return;
    if (fromLeader.has(event.m)) {
      if (event.t > node.heard) this.nodes.set(event.n, { ...node, heard: event.t });
    } else if (event.m === 'VoteReply' && event.granted === true && event.term === node.term && !node.votes.includes(event.from)
      && node.role === (event.preVote ? 'pre-candidate' : 'candidate')) {
      // States come too seldom to tell of each vote.
      this.nodes.set(event.n, { ...node, votes: [...node.votes, event.from] });
    }
  }

  private begin(event: FaultEvent): void {
    // Each node concerned tells of the same fault, some later than others tell of its end.
    if (!this.faults.has(event.id)) this.faults.set(event.id, { ...event, ended: null });
  }

  private end(id: string, t: number): void {
    const fault = this.faults.get(id);
    if (!fault || fault.ended !== null) return;
    this.faults.set(id, { ...fault, ended: t });
    if (this.faults.size <= endedFaultsMax) return;
    for (const [old, one] of this.faults) {
      if (one.ended !== null) {
        this.faults.delete(old);
        return;
      }
    }
  }
}

function outdatesFindings(event: RecordedEvent, node: NodeState | undefined): boolean {
  if (event.k === 'reach') return event.up !== (node?.up ?? true);
  if (event.k !== 'state') return false;
  const kinds = (members: readonly Member[]) => members.map(({ name, kind }) => `${name} ${kind}`).join();
  return (event.leader !== undefined && event.leader !== node?.leader)
    || (event.members !== undefined && kinds(event.members) !== kinds(node?.members ?? []));
}

/** Only the simulator, whose nodes have no metrics, keeps recording a node that is not a member. */
function isRunningOutside(node: NodeState, t: number): boolean {
  return node.up && node.metrics === null && node.told !== null && t - node.told < stateIntervalMax;
}

/** Whether a node runs at time t, as far as it or the others tell. */
export function isRunning(node: NodeState, t: number): boolean {
  return node.up && node.role !== 'stopped' && (node.told !== null || (node.seen !== null && t - node.seen < silenceMax));
}

/** Whether other members still get messages from a node that the page's node cannot reach. */
export function isHeardByOthers({ up, isUnknown, seen, lostAt = Infinity }: NodeState, t: number): boolean {
  return !up && !isUnknown && seen !== null && seen - lostAt > silenceMax && t - seen < silenceMax;
}

/** The commit index is not stored: after a restart it reads 0 until a leader has established it. */
export function knowsCommit(node: NodeState): boolean {
  return node.commit > 0 || (node.told !== null && node.last === 0);
}

export function unknownNode(name: string): NodeState {
  return {
    name, role: 'follower', term: 0, vote: null, leader: null, commit: 0, applied: 0, last: 0, start: 0, timeout: 0,
    heard: 0, votes: [], peers: null, log: [], members: [], unconnected: [], told: null, up: true, seen: null, why: '', metrics: null,
  };
}

function alive(node: NodeState): NodeState {
  return node.presumedDownAt === undefined ? node : { ...node, up: true, presumedDownAt: undefined };
}

function withState(node: NodeState, event: StateEvent): NodeState {
  const role = event.role ?? node.role;
  const last = event.last ?? node.last;
  const isCandidate = role === 'candidate' || role === 'pre-candidate';
  return {
    ...node,
    role,
    term: event.term ?? node.term,
    vote: event.vote === undefined ? node.vote : event.vote,
    leader: event.leader === undefined ? node.leader : event.leader,
    commit: event.commit ?? node.commit,
    applied: event.applied ?? node.applied,
    last,
    start: event.start ?? node.start,
    timeout: event.timeout ?? node.timeout,
    heard: event.silent === undefined ? node.heard : Math.max(node.heard, event.t - event.silent),
    votes: isCandidate ? event.votes ?? (role === node.role ? node.votes : []) : [],
    peers: role === 'leader' ? event.peers ?? node.peers : null,
    members: event.members ?? node.members,
    unconnected: event.unconnected ?? node.unconnected,
    log: mergeLog(node.log, event.log, last),
    told: event.t,
    seen: Math.max(node.seen ?? 0, event.t),
  };
}

function withReach(node: NodeState, event: ReachEvent): NodeState {
  return event.up
    ? { ...node, up: true, seen: event.seen ?? event.t, why: '', presumedDownAt: undefined }
    : { ...node, up: false, seen: event.seen ?? node.seen, why: event.why ?? '', lostAt: event.t, presumedDownAt: undefined };
}

/** Newer entries replace older ones from their first index on; what lies behind the end of the log is gone. */
export function mergeLog(log: readonly LogCell[], newer: readonly LogCell[] | undefined, last: number): readonly LogCell[] {
  const first = newer?.[0]?.[0] ?? last + 1;
  const tail = log.at(-1);
  if (!newer?.length && (!tail || tail[0] <= last)) return log;
  // Where writes rush by, most are not recorded: scrolling back would show holes.
  if (tail && first > tail[0] + 1) return newer ?? log;
  let keep = log.length;
  while (keep > 0 && (log[keep - 1] as LogCell)[0] >= first) keep--;
  const from = Math.max(0, keep + (newer?.length ?? 0) - logCellsMax);
  return [...log.slice(from, keep), ...(newer ?? [])];
}
