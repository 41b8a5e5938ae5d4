import { isRunning } from '../../../recording/cluster';
import type { LogCell } from '../../../recording/format';
import { count, duration } from '../../../recording/words';
import { electionNote, isSuccess, isWhole, list, successor, type Hands, type Situation, type Tour } from './tour';

const slowness = 500;
const attemptsMax = 5;
const retryPause = 300;

export const replication: Tour = {
  id: 'replication',
  title: 'How a write is replicated',
  summary: 'From the leader’s log to a majority, and when the client gets its response.',
  lessons: [
    'A write is committed and acknowledged once a majority has it on disk.',
    'A minority of nodes can be down without delaying writes.',
    'The leader brings a returning follower up to date, and a read on any node returns the latest value.',
  ],
  minutes: 3,
  nodesMin: 3,
  steps: [
    {
      title: 'A write becomes an entry',
      text: ({ cast }) => [
        `Each node keeps a log of all writes. The leader, ${cast.leader}, appends a new write to its log and sends it to the followers.`,
        `To make this visible, the tour delays messages from ${cast.leader} by half a second.`,
      ],
      look: () => 'In the logs, the new entry is dashed until it is committed. Each colour is a term. Select the entry afterwards to see where its time went.',
      button: () => 'Write tour/colour = teal',
      act: async (hands, { cast }) => {
        await hands.fault({ kind: 'delay', from: [cast.leader], to: [...cast.followers], amount: slowness });
        await askWithRetries(hands, cast.leader, 'put', 'tour/colour', 'teal');
      },
      until: (situation) => isSuccess(situation.answers.at(-1)) && isCommittedOn(situation, situation.cast.names),
      done: ({ cast, answers }) => `Once ${cast.quorum} of ${cast.names.length} nodes had it on disk, it was committed. Only then did the client get its response, after ${duration(answers.at(-1)?.ms ?? 0)}.`,
      help: 'Writes need a leader. If no node is a hexagon, wait for an election.',
    },
    {
      title: 'One node is down',
      text: ({ cast }) => [
        `Next we stop ${cast.followers[0]}. It will neither store nor acknowledge any entry.`,
      ],
      predict: {
        question: ({ cast }) => `Will writes succeed while ${cast.followers[0]} is down?`,
        isYes: ({ answers }) => isSuccess(answers.at(-1)),
      },
      look: ({ cast }) => `The log of ${cast.followers[0]} falls behind the others.`,
      button: ({ cast }) => `Stop ${cast.followers[0]} and write three times`,
      act: async (hands, { cast }) => {
        await hands.node(cast.followers[0] as string, 'stop');
        await hands.heal('delay');
        await hands.wait(slowness); // Delayed messages are still in flight.
        for (const value of ['amber', 'navy', 'plum']) await askWithRetries(hands, cast.leader, 'put', 'tour/colour', value);
      },
      until: (situation) => situation.answers.filter(isSuccess).length >= 3
        && isCommittedOn(situation, situation.cast.names.filter((name) => name !== situation.cast.followers[0])),
      done: ({ cast, answers }) => `All three are committed, each within ${duration(Math.max(...answers.filter(isSuccess).map((answer) => answer.ms)))}. A majority of ${cast.quorum} is enough; ${cast.followers[0]} does not have them.`,
      help: 'Another node may be down too. “Heal all” restarts it.',
    },
    {
      title: 'It catches up',
      text: ({ cast }) => [
        `When ${cast.followers[0]} returns, ${cast.leader} finds the last entry on which their logs agree and sends the rest.`,
        'Every node applies the same entries in the same order, so all reach the same state.',
      ],
      look: () => 'The dot below a log is its match index. It jumps to the end.',
      button: ({ cast }) => `Start ${cast.followers[0]} again`,
      act: (hands) => hands.heal(),
      until: ({ cast, state }) => isWhole(state) && (state.nodes.get(cast.followers[0] as string)?.commit ?? 0) >= (state.leader?.commit ?? Infinity),
      done: ({ cast }) => `${cast.followers[0]} has caught up: its log has the same committed entries as the leader’s.`,
      help: 'A node takes about a second to start.',
    },
    {
      title: 'Read it anywhere',
      text: ({ cast }) => [
        `Clients can read from any node. ${cast.followers[0]} was down a moment ago, but it must never return a stale value.`,
        'It asks the leader for the commit index, and responds once it has applied the log that far.',
      ],
      look: () => 'The response appears below.',
      button: ({ cast }) => `Read tour/colour on ${cast.followers[0]}`,
      act: (hands, { cast }) => askWithRetries(hands, cast.followers[0] as string, 'get', 'tour/colour'),
      until: ({ answers }) => answers.at(-1)?.status === 200,
      done: ({ answers }) => `The read returned ${answers.at(-1)?.value}, the latest value.`,
      help: 'Reads need a majority too. Check that all nodes are up.',
    },
  ],
};

export const crash: Tour = {
  id: 'leader-crash',
  title: 'The leader crashes',
  summary: 'A client writes continuously. How long is the outage, and is anything lost?',
  lessons: [
    'Writes pause until a new leader is elected.',
    'Every acknowledged write is on a majority, and only a node that has them all can win an election.',
    'A write in flight has an unknown outcome. The client must read it back, or retry it in a way that is safe to repeat.',
  ],
  minutes: 3,
  nodesMin: 3,
  isLeaderElsewhere: true,
  steps: [
    {
      title: 'A client writes',
      staysLive: true,
      showsWriter: true,
      text: ({ cast }) => [
        `The test writer sends consecutive writes to ${cast.followers.at(-1)}, which forwards them to the leader, ${cast.leader}.`,
        'An acknowledged write is a green line, and a refused one is red. Amber means unknown: the write may or may not have been committed, and only a read can tell.',
      ],
      look: () => 'The test writer’s strip shows the newest write on the right.',
      button: () => 'Start writing',
      act: async (hands, { cast }) => hands.write(cast.followers.slice(-1)),
      until: ({ written }) => written >= 10,
      done: ({ written, gap }) => `${written} writes were acknowledged, at most ${duration(gap)} apart.`,
      help: 'Check the test writer’s errors. It needs a leader and a majority.',
    },
    {
      title: 'The leader dies',
      showsWriter: true,
      text: ({ cast }) => [
        cast.hasOwner ? `We kill the process of ${cast.leader}. It gets no chance to hand over, and whatever it held only in memory is lost.`
          : `We stop ${cast.leader}. (With “kvorum up --lab” its process would be killed.)`,
        'The followers must notice and elect a new leader.',
      ],
      look: () => 'The gap in the strip. A write in flight may turn amber: the leader died before reporting its outcome.',
      button: ({ cast }) => cast.hasOwner ? `Kill ${cast.leader}` : `Stop ${cast.leader}`,
      act: (hands, { cast }) => hands.node(cast.leader, cast.hasOwner ? 'kill' : 'stop'),
      until: (situation) => hasResumed(situation) && situation.written >= 5 && !situation.isGapOpen,
      done: (situation) => `${successor(situation)} is the new leader, and writes have resumed. The longest gap was ${duration(situation.gap)}.`,
      help: 'An election usually takes under two seconds. If more nodes are down, there may be no majority: use “Heal all”.',
    },
    {
      title: 'What is lost?',
      showsWriter: true,
      text: () => [
        'The old leader acknowledged writes until the moment it died, and its disk is now out of reach.',
        'A node votes only for a candidate whose log is at least as up to date as its own.',
      ],
      predict: {
        question: () => 'Is the latest acknowledged write missing on the new leader?',
        isYes: ({ answers, acknowledged }) => Number(answers.at(-1)?.value) < acknowledged,
      },
      look: () => 'The writer counts up from 1. Compare the value with its last acknowledged number.',
      button: ({ state }) => `Read the last value on ${state.leader?.name ?? 'the leader'}`,
      act: async (hands, { cast, state }) => {
        await askWithRetries(hands, state.leader?.name ?? (cast.followers[0] as string), 'get', `lab/writer/${cast.followers.at(-1)}`);
      },
      until: ({ answers }) => answers.at(-1)?.status === 200,
      done: ({ answers, acknowledged }) => {
        const found = Number(answers.at(-1)?.value);
        return `The read returned ${count(found)}; the last number acknowledged before it was ${count(acknowledged)}. ${found < acknowledged ? 'A write is missing.' : 'Nothing is missing.'}`;
      },
      help: 'Reads need a leader. Wait until one node is a hexagon.',
    },
    {
      title: 'The old leader restarts',
      text: ({ cast }) => [
        `${cast.leader} recovers its log, term and vote from disk, so it cannot vote twice in a term.`,
        'It hears from the new leader and receives the entries that it missed.',
      ],
      look: ({ cast }) => `${cast.leader} becomes a circle, and its log grows to the end.`,
      button: ({ cast }) => `Start ${cast.leader} again`,
      act: (hands) => hands.heal(),
      until: ({ cast, state, before }) => isWhole(state) && (state.nodes.get(cast.leader)?.commit ?? 0) >= (before.leader?.commit ?? 0),
      done: ({ cast, state }) => `${cast.leader} follows ${state.leader?.name} and has the entries that it missed.`,
      help: 'A process needs a few seconds to start. If it fails to, its log file says why.',
      patience: 20,
    },
  ],
};

export const snapshot: Tour = {
  id: 'snapshot',
  title: 'Too far behind',
  summary: 'A node was down for so long that the entries it needs are compacted.',
  lessons: [
    'Each node takes snapshots of its state and discards the log before them.',
    'A follower that needs discarded entries receives a snapshot, and then the rest of the log.',
  ],
  minutes: 3,
  nodesMin: 3,
  steps: [
    {
      title: 'One node stops',
      text: ({ cast }) => [
        'A log cannot grow for ever. From time to time each node saves its whole state as a snapshot and discards the entries that it covers.',
        `What if a follower still needs them? We stop ${cast.followers[0]} to find out.`,
      ],
      look: ({ cast }) => `The log of ${cast.followers[0]} stops growing.`,
      button: ({ cast }) => `Stop ${cast.followers[0]}`,
      act: (hands, { cast }) => hands.node(cast.followers[0] as string, 'stop'),
      until: ({ cast, state }) => state.present.some((node) => node.name === cast.followers[0] && !isRunning(node, state.t)),
      done: ({ cast, state }) => `Its last entry is ${count(state.nodes.get(cast.followers[0] as string)?.last ?? 0)}.`,
      help: 'Press the button again.',
    },
    {
      title: 'The log is compacted',
      text: ({ cast }) => [
        `Next we write until ${cast.leader} takes a snapshot and compacts its log beyond the last entry of ${cast.followers[0]}.`,
      ],
      look: () => 'Striped entries have been compacted: they exist only in the snapshot.',
      focus: ({ state }) => state.leader?.start,
      button: () => 'Write until the log is compacted',
      act: async (hands, { cast }) => {
        const isCut = () => isBehindCut(hands.now().leader?.start, hands.now().nodes.get(cast.followers[0] as string)?.last);
        await hands.fill(cast.followers.at(-1) as string, 3000, isCut);
      },
      until: ({ cast, state }) => isBehindCut(state.leader?.start, state.nodes.get(cast.followers[0] as string)?.last),
      done: ({ cast, state }) => `The log of ${state.leader?.name} now starts at entry ${count((state.leader?.start ?? 0) + 1)}. The entry that ${cast.followers[0]} needs next is gone.`,
      help: 'With “kvorum up --lab” this takes a few hundred writes. Other clusters need KVORUM_SNAPSHOT_LOG_BYTES=256KiB and KVORUM_TRAILING_ENTRIES=100.',
      patience: 45,
    },
    {
      title: 'The node returns',
      text: ({ cast }) => [
        `When ${cast.followers[0]} restarts, it reports where its log ends, and the leader has to bring it up to date.`,
      ],
      predict: {
        question: ({ cast }) => `Can ${cast.followers[0]} catch up from log entries alone?`,
        isYes: ({ events }) => !events.some((event) => event.k === 'note' && event.text.startsWith('installed the snapshot')),
      },
      look: ({ cast }) => `Dots that travel to ${cast.followers[0]} are entries, and stripes are chunks of a snapshot.`,
      focus: ({ cast, state }) => state.nodes.get(cast.followers[0] as string)?.start,
      button: ({ cast }) => `Start ${cast.followers[0]} again`,
      act: (hands) => hands.heal(),
      until: ({ cast, state, before }) => isWhole(state)
        && (state.nodes.get(cast.followers[0] as string)?.commit ?? 0) >= (state.leader?.commit ?? Infinity)
        && (state.nodes.get(cast.followers[0] as string)?.start ?? 0) > (before.nodes.get(cast.followers[0] as string)?.last ?? Infinity),
      done: ({ cast, state }) => `${cast.followers[0]} installed a snapshot up to entry ${count(state.nodes.get(cast.followers[0] as string)?.start ?? 0)} and has caught up.`,
      help: 'A node needs a moment to start. If it got the log instead, it was not far enough behind: go back a step and write more.',
      patience: 20,
    },
  ],
};

function isBehindCut(start = 0, last = Infinity): boolean {
  return start > last;
}

export const partition: Tour = {
  id: 'minority-partition',
  title: 'A network partition',
  summary: 'Two sides that cannot reach each other, writes on both, and one history in the end.',
  lessons: [
    'Only the side with a majority can elect a leader and commit writes.',
    'The minority refuses requests instead of risking a wrong response.',
    'An entry that was never committed can be replaced. Its client was never told that it succeeded.',
  ],
  minutes: 4,
  nodesMin: 3,
  steps: [
    {
      title: 'The network splits',
      text: ({ cast }) => [
        `Cutting a cable will separate ${list(cast.minority)} from ${list(cast.majority)}. Neither side can tell whether the other is dead or only unreachable.`,
        `At the same moment a client writes tour/colour = plum to ${cast.leader}, which still considers itself the leader.`,
      ],
      look: ({ cast }) => `The new entry in the log of ${cast.leader} stays dashed, while the other side holds an election.`,
      button: () => 'Cut the cable',
      act: async (hands, { cast }) => {
        await hands.partition([cast.minority, cast.majority]);
        // Its answer comes much later, if ever; nobody waits for it here.
        void hands.ask(cast.leader, 'put', 'tour/colour', 'plum');
      },
      until: (situation) => {
        const next = successor(situation);
        return next !== null && situation.cast.majority.includes(next) && plumOf(situation.state, situation.cast.leader) !== undefined
          && situation.cast.minority.every((name) => situation.state.nodes.get(name)?.leader === null);
      },
      isMissed: ({ state, cast }) => state.nodes.get(cast.leader)?.role !== 'leader' && plumOf(state, cast.leader) === undefined,
      done: (situation) => `${successor(situation)} was elected by the ${situation.cast.majority.length} on its side. ${situation.cast.leader} lost contact with the majority and stepped down.`,
      help: 'It takes up to three seconds. If a node of the majority is down, no candidate can win. Then use “Heal all” and restart the tour.',
    },
    {
      title: 'The majority continues',
      text: ({ cast }) => [
        `${cast.majority.length} of ${cast.names.length} nodes are a majority. No conflicting decision is possible, because any two majorities share a node.`,
      ],
      look: ({ cast }) => `The logs of ${list(cast.majority)} get an entry in the colour of the new term.`,
      button: ({ cast }) => `Write tour/colour = teal to ${cast.majority[0]}`,
      act: (hands, { cast }) => askWithRetries(hands, cast.majority[0] as string, 'put', 'tour/colour', 'teal'),
      until: (situation) => isSuccess(situation.answers.at(-1)) && isCommittedOn(situation, situation.cast.majority),
      done: ({ answers }) => `The write was committed in ${duration(answers.at(-1)?.ms ?? 0)}, despite the partition.`,
      help: 'Check that the majority has a leader, then press the button again.',
    },
    {
      title: 'A write to the minority',
      text: ({ cast }) => [
        `Now a client tries the other side. ${list(cast.minority)} can still be reached by clients, but cannot know what the majority has decided.`,
      ],
      predict: {
        question: ({ cast }) => `Will ${cast.minority.at(-1)} accept this write?`,
        isYes: ({ answers }) => answers.some(isSuccess),
      },
      look: () => 'The response takes a few seconds, because the node waits for a leader.',
      button: ({ cast }) => `Write tour/colour = amber to ${cast.minority.at(-1)}`,
      act: async (hands, { cast }) => { await hands.ask(cast.minority.at(-1) as string, 'put', 'tour/colour', 'amber'); },
      until: ({ answers }) => answers.some((answer) => answer.request.value === 'amber' && !isSuccess(answer)),
      done: ({ cast, answers }) => `The write failed after ${duration(answers.at(-1)?.ms ?? 0)}: ${cast.minority.at(-1)} cannot reach a majority. It still serves local reads, which may be stale.`,
      help: 'A node waits about five seconds for a leader. Press the button again.',
      patience: 12,
    },
    {
      title: 'One history',
      text: ({ cast }) => [
        `The logs diverged during the partition. Where ${cast.leader} appended plum, the majority has the first entry of its new leader’s term, followed by teal.`,
        'Plum never reached a majority and was never acknowledged.',
      ],
      predict: {
        question: ({ cast }) => `Will plum stay in the log of ${cast.leader} once the network is repaired?`,
        isYes: (situation) => plumOf(situation.state, situation.cast.leader)?.[0] === (plumOf(situation.before, situation.cast.leader)?.[0] ?? -1),
      },
      look: ({ cast }) => `The dashed entry in the log of ${cast.leader}.`,
      button: () => 'Repair the network',
      act: (hands) => hands.heal(),
      until: ({ state, cast }) => isWhole(state) && cast.minority.every((name) => (state.nodes.get(name)?.commit ?? 0) >= (state.leader?.commit ?? Infinity)),
      done: (situation) => `${replacement(situation)}All logs are the same, and ${situation.state.leader?.name} is the leader. ${electionNote(situation)}`,
      help: 'Connections take a moment to recover. “Heal all” also ends faults from outside the tour.',
    },
    {
      title: 'What does a client see?',
      text: ({ cast }) => [
        `Finally we read from ${cast.leader}, which was in the minority.`,
      ],
      look: () => 'The response appears below.',
      button: ({ cast }) => `Read tour/colour on ${cast.leader}`,
      act: (hands, { cast }) => askWithRetries(hands, cast.leader, 'get', 'tour/colour'),
      until: ({ answers }) => answers.at(-1)?.status === 200,
      done: ({ answers }) => `The read returned ${answers.at(-1)?.value}. Every client sees one history, whichever node it asks.`,
      help: 'Reads need a leader. Wait a moment and press the button again.',
    },
  ],
};

/** For a request that the step needs to succeed. One can fail at any time, and a get or a put of the same value is safe to repeat. */
async function askWithRetries(hands: Hands, ...request: Parameters<Hands['ask']>): Promise<void> {
  for (let attempt = 1; !isSuccess(await hands.ask(...request)) && attempt < attemptsMax; attempt++) await hands.wait(retryPause);
}

/** A response can arrive before the nodes have reported the step's entries. */
function isCommittedOn({ state, before, answers }: Situation, names: readonly string[]): boolean {
  const wanted = (before.leader?.last ?? 0) + answers.filter(isSuccess).length;
  return names.every((name) => (state.nodes.get(name)?.commit ?? 0) >= wanted);
}

/** Writes that were acknowledged just before the leader died do not count. */
function hasResumed(situation: Situation): boolean {
  const leader = situation.state.nodes.get(successor(situation) ?? '');
  return leader?.log.some(([index, term, text]) => term === leader.term && index <= leader.commit && text.startsWith('put')) ?? false;
}

function plumOf(state: Situation['state'], node: string): LogCell | undefined {
  return state.nodes.get(node)?.log.findLast(([, , text]) => text === 'put tour/colour=plum');
}

function replacement({ cast, before, state }: Situation): string {
  const old = plumOf(before, cast.leader);
  const now = state.nodes.get(cast.leader)?.log.find(([index]) => index === old?.[0]);
  return old && now && old[1] !== now[1] ? `At index ${count(old[0])}, an entry of term ${now[1]} replaced plum. ` : '';
}
