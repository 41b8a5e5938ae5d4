import type { FaultRequest, NodeAction } from '../../../lab/actions';
import type { Answer, Method } from '../../../lab/requests';
import type { ClusterState } from '../../../recording/cluster';
import type { RecordedEvent } from '../../../recording/format';
import { byName } from '../../cluster/layout';

// A tour is data: what to say, what to do to the cluster, and by what it is seen that it has happened. Nothing here
// knows of the page or of time, so that tests can play a tour with a made-up cluster.

/** Who plays which part, chosen when the tour begins. */
export interface Cast {
  names: readonly string[];
  /** Who leads when the tour begins. */
  leader: string;
  /** All others; the one that serves the page comes last, because it must go on serving. */
  followers: readonly string[];
  /** The leader with as many others as do not make a majority. */
  minority: readonly string[];
  majority: readonly string[];
  /** How many nodes decide. */
  quorum: number;
  /** Somebody can kill and start processes. */
  hasOwner: boolean;
}

export interface Situation {
  cast: Cast;
  state: ClusterState;
  /** The cluster when the step's button was pressed; when there is none, as the step began. */
  before: ClusterState;
  /** Elections, votes, notes, faults and snapshots since then, the oldest first. */
  events: readonly RecordedEvent[];
  /** Answers to what the step asked for. */
  answers: readonly Answer[];
  /** What the test writer wrote since then, and its longest gap in milliseconds. */
  written: number;
  gap: number;
  /** That gap still lasts. */
  isGapOpen?: boolean;
  /** The highest number of the test writer that was acknowledged before the step began. */
  acknowledged: number;
  /** Recorded with the tour's bug switched on. */
  hasBug: boolean;
}

/** What a tour can do to the cluster. What it breaks ends with the tour. */
export interface Hands {
  fault(request: FaultRequest): Promise<void>;
  partition(groups: readonly (readonly string[])[]): Promise<void>;
  node(name: string, action: NodeAction): Promise<void>;
  /** Ends what the tour broke: all of it, or all of one kind. */
  heal(kind?: string): Promise<void>;
  ask(node: string, method: Method, key: string, value?: string): Promise<Answer>;
  /** The test writer writes to these nodes. */
  write(nodes: readonly string[]): void;
  /** Writes about so many entries of a kilobyte as fast as it can, until `isEnough`. */
  fill(node: string, entriesMax: number, isEnough: () => boolean): Promise<void>;
  /** Starts a new node that joins the cluster. */
  join(): Promise<void>;
  /** Takes the node away that joined. */
  remove(name: string): Promise<void>;
  /** Waits until all follow one leader again. */
  whole(): Promise<void>;
  /** Milliseconds. */
  wait(time: number): Promise<void>;
  until(isSo: (state: ClusterState) => boolean): Promise<void>;
  /** The cluster at this moment. */
  now(): ClusterState;
}

export interface Step {
  title: string;
  /** Paragraphs. */
  text: (situation: Situation) => readonly string[];
  /** What to look at while it happens. */
  look: (situation: Situation) => string;
  /** A step without a button only shows what is there. */
  button?: (situation: Situation) => string;
  act?: (hands: Hands, situation: Situation) => Promise<void>;
  /** The real event has been seen. */
  until: (situation: Situation) => boolean;
  /** On a real cluster, the step lost a race. The tour then restores the cluster and acts again. */
  isMissed?: (situation: Situation) => boolean;
  /** What has happened, with its names and numbers. */
  done: (situation: Situation) => string;
  /** A yes-or-no question before the button, and its answer from what was seen. */
  predict?: { question: (situation: Situation) => string; isYes: (situation: Situation) => boolean };
  /** What to do when it does not happen on a real cluster. */
  help?: string;
  /** Seconds after which that is shown; 10 when missing. */
  patience?: number;
  /** The picture keeps moving after the step. Otherwise it pauses at the moment that `done` describes. */
  staysLive?: boolean;
  showsWriter?: boolean;
  slowsPreVotes?: boolean;
  /** The log index that the result is about. */
  focus?: (situation: Situation) => number | undefined;
}

export interface Tour {
  id: string;
  title: string;
  summary: string;
  /** About so many minutes. */
  minutes: number;
  nodesMin: number;
  /** The node that serves the page must not lead, because the leader's process is killed. */
  isLeaderElsewhere?: boolean;
  steps: readonly Step[];
  /** The summary at the end. */
  lessons: readonly string[];
  /** Such a tour exists only as two recordings: with the safeguard, and with this seeded bug of docs/internals/simulator.md. */
  bug?: { mutant: number; safeguard: string };
  /** Makes the simulated leader send one entry per message. */
  sendsSingleEntries?: boolean;
}

export interface Result {
  text: string;
  /** The answer to the step's question. */
  isYes?: boolean;
  /** With the safeguard the result would be another. */
  showsBug: boolean;
}

export function resultOf(step: Step, moment: Situation): Result {
  const text = step.done(moment);
  return { text, isYes: step.predict?.isYes(moment), showsBug: text !== step.done({ ...moment, hasBug: false }) };
}

export function isSuccess(answer: Answer | undefined): boolean {
  return answer !== undefined && answer.status >= 200 && answer.status < 300;
}

/** Null while nobody leads. */
export function castOf(state: ClusterState, here: string, hasOwner: boolean): Cast | null {
  const leader = state.leader?.name;
  if (!leader) return null;
  const members = state.members.filter((member) => member.kind === 'voter').map((member) => member.name);
  const names = (members.length > 0 ? members : [...state.nodes.keys()]).sort(byName);
  const followers = names.filter((name) => name !== leader)
    .sort((a, b) => Number(a === here) - Number(b === here) || byName(a, b));
  const quorum = Math.floor(names.length / 2) + 1;
  const minority = [leader, ...followers].slice(0, names.length - quorum).sort(byName);
  return {
    names, leader, followers, quorum, hasOwner,
    minority: minority.length > 0 ? minority : [leader],
    majority: names.filter((name) => !minority.includes(name)),
  };
}

/** One leader whom all follow, nothing broken, nobody away: every tour begins like this. */
export function isWhole(state: ClusterState): boolean {
  return troubleOf(state) === '';
}

/** What keeps a cluster from being whole, in words. */
export function troubleOf(state: ClusterState): string {
  const { leader } = state;
  const members = state.members.map((member) => member.name);
  const nodes = [...state.nodes.values()].filter((node) => members.length === 0 || members.includes(node.name));
  const away = nodes.filter((node) => !node.up).map((node) => node.name);
  if (away.length > 0) return `${away.join(', ')} ${away.length > 1 ? 'are' : 'is'} not responding`;
  const stopped = nodes.filter((node) => node.role === 'stopped').map((node) => node.name);
  if (stopped.length > 0) return `${stopped.join(', ')} ${stopped.length > 1 ? 'are' : 'is'} stopped`;
  if (!leader) return 'there is no leader';
  const fault = state.activeFaults[0];
  if (fault) return `a fault is active: ${fault.text}`;
  const strangers = nodes.filter((node) => node.name !== leader.name && (node.leader !== leader.name || node.term !== leader.term));
  return strangers.length > 0 ? `${strangers.map((node) => node.name).join(', ')} ${strangers.length > 1 ? 'do' : 'does'} not follow ${leader.name} yet` : '';
}

/** Nodes report separately. While the leader's report is the older one, its followers appear to be ahead of it. */
export function isConsistent({ leader, nodes }: ClusterState): boolean {
  return [...nodes.values()].every((node) => node.leader !== leader?.name
    || node.log.every(([index, term]) => term !== leader.term || index <= (index <= node.commit ? leader.commit : leader.last)));
}

/**
 * The state in which a condition holds, or null; `earlier` is the previous poll's result. Under steady writes a follower can
 * always report just after the leader, so an inconsistent result is kept and paired with the leader's later reports.
 */
export function reachedState(now: ClusterState, earlier: ClusterState | null, holds: (state: ClusterState) => boolean): ClusterState | null {
  const { leader } = now;
  if (!leader || leader.term !== earlier?.leader?.term || isConsistent(now)) return holds(now) ? now : null;
  const state = now.copy();
  state.nodes = new Map(earlier.nodes).set(leader.name, leader);
  return state;
}

/** The leader that took over, once there is one. */
export function successor({ state, before }: Situation): string | null {
  const [old, now] = [before.leader, state.leader];
  return now && now.term > (old?.term ?? 0) ? now.name : null;
}

export function electionNote(situation: Situation): string {
  return successor(situation) ? 'There was another election meanwhile.' : 'No new election was needed.';
}

/** "n1", "n1 and n2", "n1, n2 and n3" */
export function list(names: readonly string[]): string {
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}

/** Events that conditions ask for; heartbeats and writes would only fill the memory. */
export function isTelling(event: RecordedEvent): boolean {
  switch (event.k) {
    case 'state': return event.role !== undefined || event.term !== undefined || event.members !== undefined;
    case 'message': return event.m === 'RequestVote' || event.m === 'VoteReply' || event.m === 'InstallSnapshot';
    case 'note': case 'fault': case 'healed': case 'reach': return true;
    default: return false;
  }
}
