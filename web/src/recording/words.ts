import type { FaultEvent, MessageEvent, NoteEvent, ReachEvent, RecordedEvent } from './format';

export type Level = 'info' | 'warning' | 'error';

export interface Sentence {
  /** Who it is about; the text goes on from there. */
  who: string;
  text: string;
  level: Level;
}

/** What messages do, for people who have not read the protocol. */
const messages: Record<string, string> = {
  AppendEntries: 'sends new entries',
  AppendReply: 'acknowledges entries',
  Heartbeat: 'sends a heartbeat',
  HeartbeatReply: 'acknowledges the heartbeat',
  RequestVote: 'requests a vote',
  VoteReply: 'responds to a vote request',
  InstallSnapshot: 'sends a snapshot chunk',
  InstallSnapshotReply: 'reports its snapshot progress',
  ForwardProposals: 'forwards its clients’ writes',
  ForwardReply: 'responds to forwarded writes',
  ReadIndexRequest: 'requests the read index',
  ReadIndexReply: 'returns the read index',
  TimeoutNow: 'transfers leadership',
  MembershipNotice: 'reports its removal from the cluster',
  ChangeRequest: 'requests a membership change',
  TransferRequest: 'requests a leadership transfer',
  AdminReply: 'responds to an administrative request',
  MendRequest: 'requests entries to repair its log',
  MendReply: 'sends entries for a log repair',
};

export function purpose(message: MessageEvent): string {
  if (message.m === 'VoteReply') return message.granted ? 'grants its vote' : 'rejects the vote request';
  if (message.m === 'RequestVote' && message.preVote) return 'requests a pre-vote';
  if (message.m === 'AppendEntries' && typeof message.entries === 'number') {
    return message.entries === 1 ? 'sends a new entry' : message.entries > 1 ? `sends ${message.entries} new entries`
      : 'checks whether the logs match';
  }
  if (message.m === 'AppendReply' && message.accepted === false) return 'rejects entries: the preceding entry does not match';
  return messages[message.m] ?? message.m;
}

/**
 * An event as a sentence; null for those that are only figures.
 * @param fault The one that ended, where it is known.
 */
export function sentence(event: RecordedEvent, fault?: FaultEvent): Sentence | null {
  const say = (text: string, level: Level = 'info', who = event.n): Sentence => ({ who, text, level });
  switch (event.k) {
    case 'note': return say(event.text, event.level === 'warning' ? 'warning' : 'info');
    case 'message': return say(`→ ${event.n}: ${purpose(event)}`, 'info', event.from);
    case 'fault': return say(event.text, 'warning', event.owner ?? 'fault');
    case 'healed': return fault ? say(fault.text, 'info', 'ended:') : say('an injected fault that began before these events', 'info', 'ended:');
    case 'lost': return say(`→ ${event.to}: ${event.count === 1 ? 'a message is' : `${event.count} messages are`} lost`, 'warning', event.from);
    case 'reach': return event.up ? say('is reachable again') : say(unreachableText(event), 'warning');
    case 'state': return event.role ? say(`${roleWords[event.role] ?? event.role}, term ${event.term ?? '?'}`) : null;
    case 'phase': return say(event.text, 'info', 'phase');
    case 'operation': return say(event.answer === undefined ? event.text : `${event.text} → ${event.answer}`, 'info', event.client ?? event.n);
    case 'violation': return say(`${event.invariant}: ${event.text}`, 'error', event.n || 'violated');
    default: return null;
  }
}

/** Reports of one failure lie within this many milliseconds: TCP needs several seconds to give up. */
export const detectionMax = 10_000;

function unreachableText({ t, seen, why }: ReachEvent): string {
  const text = seen && t - seen > 2000 ? `has been unreachable since ${dayAndTime(seen)}` : 'is unreachable';
  return why ? `${text}: ${why}` : text;
}

export const roleWords: Record<string, string> = {
  follower: 'follower',
  'pre-candidate': 'pre-vote',
  candidate: 'candidate',
  leader: 'leader',
  stopped: 'stopped',
  mending: 'repairing log',
};

/** Shown on hover. */
export const roleHints: Record<string, string> = {
  follower: 'A follower copies the leader’s log and votes in elections.',
  'pre-candidate': 'In a pre-vote, a node checks that it could win before it starts an election.',
  candidate: 'A candidate has started a new term and needs the votes of a majority.',
  leader: 'The leader orders all writes and replicates them to the other nodes.',
  learner: 'A learner copies the log but does not vote.',
  stopped: 'The process is running, but Raft is stopped.',
  mending: 'The node is fetching damaged log entries from its peers.',
  away: 'The dashboard cannot reach this node, so its state is unknown.',
  unknown: 'This page is disconnected. The node may well be running.',
};

export const termHint = 'A term is a numbered election round. Each node has one vote per term, so a term has at most one leader.';

export function isPreVoteNote(event: RecordedEvent): boolean {
  // Older recordings call a pre-vote an election.
  return event.k === 'note' && event.event === 'campaign' && /^starts (a pre-vote|an election)/.test(event.text);
}

/** One group for each line of a list: a partitioned node repeats its pre-vote every second or two. */
export function groupPreVotes(events: readonly RecordedEvent[]): [RecordedEvent, ...RecordedEvent[]][] {
  const groups: [RecordedEvent, ...RecordedEvent[]][] = [];
  for (const event of events) {
    const last = groups.at(-1);
    if (last && isPreVoteNote(last[0]) && isPreVoteNote(event)) last.push(event);
    else groups.push([event]);
  }
  return groups;
}

/** Events that tell the story; messages and states only carry it. */
export function isStory(event: RecordedEvent): boolean {
  switch (event.k) {
    case 'note': return event.event !== 'connection';
    case 'fault': case 'healed': case 'reach': case 'phase': case 'violation': return true;
    default: return false;
  }
}

const numbers = new Intl.NumberFormat('en');

/** Picks the story out of events in their order. That a node is reached is only news when it was not. */
export class Story {
  private readonly away = new Set<string>();
  /** Each node that a fault concerns tells it. */
  private readonly faults = new Set<string>();
  /** By peer. Several members report the same loss or return. */
  private readonly contacts = new Map<string, NoteEvent>();

  takes(event: RecordedEvent): boolean {
    if (event.k === 'note' && event.peer) {
      const last = this.contacts.get(event.peer);
      if (last && last.event === event.event && event.t - last.t < detectionMax && (last.led || !event.led)) return false;
      this.contacts.set(event.peer, event);
    }
    if (event.k === 'fault' || event.k === 'healed') {
      const told = `${event.k} ${event.id}`;
      return !this.faults.has(told) && !!this.faults.add(told);
    }
    if (event.k !== 'reach') return isStory(event);
    if (event.up) return this.away.delete(event.n);
    this.away.add(event.n);
    return true;
  }
}

/** "7", "1,204,331" */
export const count: (value: number) => string = numbers.format;

/** "340 ms", "2.4 s", "3 min 12 s", "2 h 5 min" */
export function duration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 10_000) return `${(ms / 1000).toFixed(1)} s`;
  const s = Math.round(ms / 1000);
  if (s < 60) return `${s} s`;
  if (s < 3600) return s % 60 ? `${Math.floor(s / 60)} min ${s % 60} s` : `${s / 60} min`;
  const minutes = Math.floor(s / 60);
  return minutes % 60 ? `${Math.floor(minutes / 60)} h ${minutes % 60} min` : `${minutes / 60} h`;
}

/** "13:05:09" */
export function timeOfDay(t: number): string {
  const date = new Date(t);
  const two = (value: number) => String(value).padStart(2, '0');
  return `${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}`;
}

/** Empty for today, else "Mar 4", or "Mar 4, 2025" in another year. */
export function otherDay(t: number): string {
  const [date, today] = [new Date(t), new Date()];
  if (date.toDateString() === today.toDateString()) return '';
  return date.toLocaleDateString('en', { month: 'short', day: 'numeric', year: date.getFullYear() === today.getFullYear() ? undefined : 'numeric' });
}

/** "13:05:09" today, else "Mar 4 13:05:09" */
export function dayAndTime(t: number): string {
  return `${otherDay(t)} ${timeOfDay(t)}`.trimStart();
}

/** "12.345 s" */
export function simulatedTime(t: number): string {
  return `${(t / 1000).toFixed(3)} s`;
}
