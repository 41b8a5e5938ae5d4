import { count, duration } from '../../../recording/words';
import { electionNote, isWhole, list, successor, type Situation, type Tour } from './tour';

const slowness = 500;

export const replication: Tour = {
  id: 'replication',
  title: 'How a write spreads',
  summary: 'From one log to all others, and when a client may be told “done”.',
  minutes: 3,
  nodesMin: 3,
  steps: [
    {
      title: 'A write becomes an entry',
      text: ({ cast }) => [
        `Each node has a log of everything that was written. ${cast.leader} puts a new write at the end of its own and sends it to the others.`,
        `To let us watch, messages from ${cast.leader} need half a second on this page. Otherwise it is less than a millisecond.`,
      ],
      look: () => 'In the logs below, the new entry is dashed as long as nobody may rely on it. A colour is a term.',
      button: () => 'Write tour/colour = teal',
      act: async (hands, { cast }) => {
        await hands.fault({ kind: 'delay', from: [cast.leader], to: [...cast.followers], amount: slowness });
        await hands.ask(cast.leader, 'put', 'tour/colour', 'teal');
      },
      until: (situation) => isWritten(situation.answers.at(-1)) && isCommittedOn(situation, situation.cast.names),
      done: ({ cast, answers }) => `Once ${cast.quorum} of ${cast.names.length} nodes had it on disk, it was committed. Only then was the client told “done”, after ${duration(answers.at(-1)?.ms ?? 0)}.`,
      help: 'Without a leader nobody can write. See whether one node is a hexagon; if not, wait for an election.',
    },
    {
      title: 'One node is missing',
      text: ({ cast }) => [
        `Next we stop ${cast.followers[0]}. Must everybody wait for it? No: ${cast.quorum} of ${cast.names.length} are enough.`,
      ],
      look: ({ cast }) => `The row of ${cast.followers[0]} stays behind, while the others go on.`,
      button: ({ cast }) => `Stop ${cast.followers[0]} and write three times`,
      act: async (hands, { cast }) => {
        await hands.node(cast.followers[0] as string, 'stop');
        await hands.heal('delay');
        for (const value of ['amber', 'navy', 'plum']) await hands.ask(cast.leader, 'put', 'tour/colour', value);
      },
      until: (situation) => situation.answers.filter(isWritten).length >= 3
        && isCommittedOn(situation, situation.cast.names.filter((name) => name !== situation.cast.followers[0])),
      done: ({ cast, answers }) => `All three are committed, each within ${duration(Math.max(...answers.map((answer) => answer.ms)))}. ${cast.followers[0]} knows nothing of them.`,
      help: 'Perhaps another node is away, too. “Heal all” below the picture brings them back.',
    },
    {
      title: 'It catches up',
      text: ({ cast }) => [
        `When ${cast.followers[0]} is back, ${cast.leader} asks where their logs agree and sends what comes after.`,
        'The order is the same everywhere. So each node that carries out its log has the same data.',
      ],
      look: () => 'A dot below a row is the last entry of which the leader knows that it is there. It jumps to the end.',
      button: ({ cast }) => `Start ${cast.followers[0]} again`,
      act: (hands) => hands.heal(),
      until: ({ cast, state }) => isWhole(state) && (state.nodes.get(cast.followers[0] as string)?.commit ?? 0) >= (state.leader?.commit ?? Infinity),
      done: ({ cast }) => `The row of ${cast.followers[0]} is as long as the others, with the same entries.`,
      help: 'It takes a second until a node has started again.',
    },
    {
      title: 'Read it anywhere',
      text: ({ cast }) => [
        `Clients may ask any node. ${cast.followers[0]} was away a moment ago; still its answer must be the newest value, never an older one.`,
        'So before it answers it asks the leader how far it must be.',
      ],
      look: () => 'The answer below tells the way that it took.',
      button: ({ cast }) => `Read tour/colour on ${cast.followers[0]}`,
      act: async (hands, { cast }) => { await hands.ask(cast.followers[0] as string, 'get', 'tour/colour'); },
      until: ({ answers }) => answers.at(-1)?.status === 200,
      done: ({ answers }) => `${answers.at(-1)?.value}: the value that was written last.`,
      help: 'Reading needs a majority, too. See whether all nodes are there.',
    },
  ],
};

export const crash: Tour = {
  id: 'leader-crash',
  title: 'The leader crashes',
  summary: 'Somebody writes all the time. How long can they not, and what is lost?',
  minutes: 3,
  nodesMin: 3,
  isLeaderElsewhere: true,
  steps: [
    {
      title: 'A client writes',
      staysLive: true,
      showsWriter: true,
      text: ({ cast }) => [
        `The test writer sends one write after the other to ${cast.followers.at(-1)}, which forwards them to the leader, ${cast.leader}.`,
        'An acknowledged write is a green line, and a refused one is red. Amber means unknown: the write may or may not have been committed, and only a read can tell.',
      ],
      look: () => 'The test writer’s strip will show the last minute, with the newest write on the right.',
      button: () => 'Start writing',
      act: async (hands, { cast }) => hands.write(cast.followers.slice(-1)),
      until: ({ written }) => written >= 10,
      done: ({ written, gap }) => `${written} writes are done. Between two of them there were ${duration(gap)} at most.`,
      help: 'Look at what the writer says. It needs a leader and a majority.',
    },
    {
      title: 'The leader is gone',
      showsWriter: true,
      text: ({ cast }) => [
        cast.hasOwner ? `We kill the process of ${cast.leader}, as a power failure would: it cannot say goodbye, and what it had only in memory is lost.`
          : `We stop ${cast.leader}. (With “kvorum up --lab” its process would be killed.)`,
        'The others must find out, elect one of them, and go on.',
      ],
      look: () => 'The gap in the strip. A write in flight may turn amber: the leader died before reporting its outcome.',
      button: ({ cast }) => cast.hasOwner ? `Kill ${cast.leader}` : `Stop ${cast.leader}`,
      act: (hands, { cast }) => hands.node(cast.leader, cast.hasOwner ? 'kill' : 'stop'),
      until: (situation) => successor(situation) !== null && situation.written >= 5,
      done: (situation) => `${successor(situation)} leads, and writes go on. The longest gap was ${duration(situation.gap)}.`,
      help: 'An election needs two seconds at most. When more nodes are away, there may be no majority: use “Heal all”.',
    },
    {
      title: 'What is lost?',
      showsWriter: true,
      text: () => [
        'Every write that was answered with “done” was on the disks of a majority. And a node without it cannot win an election, because a majority would refuse its vote to a shorter log.',
        'So the new leader must have them all. Let us read the last one.',
      ],
      look: () => 'The writer counts up from 1. The value must be as high as its number of writes.',
      button: ({ state }) => `Read the last value on ${state.leader?.name ?? 'the leader'}`,
      act: async (hands, { cast, state }) => {
        await hands.ask(state.leader?.name ?? (cast.followers[0] as string), 'get', `lab/writer/${cast.followers.at(-1)}`);
      },
      until: ({ answers }) => answers.at(-1)?.status === 200,
      done: ({ answers }) => `It is number ${count(Number(answers.at(-1)?.value))}: nothing that was acknowledged is missing.`,
      help: 'Reading needs a leader. Wait until one node is a hexagon.',
    },
    {
      title: 'It comes back',
      text: ({ cast }) => [
        `${cast.leader} starts again with what its disk has: its log, its term and its vote. It could not vote twice even now.`,
        'It finds a leader and gets what it has missed.',
      ],
      look: ({ cast }) => `${cast.leader} becomes a circle, and its log grows to the end.`,
      button: ({ cast }) => `Start ${cast.leader} again`,
      act: (hands) => hands.heal(),
      until: ({ state }) => isWhole(state),
      done: ({ cast, state }) => `${cast.leader} follows ${state.leader?.name}.`,
      help: 'A process needs a few seconds to start. If it does not come, its log file tells why.',
      patience: 20,
    },
  ],
};

export const snapshot: Tour = {
  id: 'snapshot',
  title: 'Too far behind',
  summary: 'A node was away so long that the log it needs is gone. It gets a snapshot.',
  minutes: 3,
  nodesMin: 3,
  steps: [
    {
      title: 'One node sleeps',
      text: ({ cast }) => [
        'No log can grow for ever. From time to time each node writes down its whole state, a snapshot, and cuts off the log before it.',
        `What about somebody who still needed that part? Let ${cast.followers[0]} sleep and see.`,
      ],
      look: ({ cast }) => `The row of ${cast.followers[0]} in the logs stands still from now on.`,
      button: ({ cast }) => `Stop ${cast.followers[0]}`,
      act: (hands, { cast }) => hands.node(cast.followers[0] as string, 'stop'),
      until: ({ cast, state }) => state.nodes.get(cast.followers[0] as string)?.role === 'stopped',
      done: ({ cast, state }) => `Its last entry is ${count(state.nodes.get(cast.followers[0] as string)?.last ?? 0)}.`,
      help: 'Press the button once more.',
    },
    {
      title: 'The others go on',
      text: ({ cast }) => [
        `Now we write a lot, until ${cast.leader} takes a snapshot and cuts its log behind the place where ${cast.followers[0]} stopped.`,
      ],
      look: () => 'Striped entries have been compacted: they exist only in the snapshot.',
      focus: ({ state }) => state.leader?.start,
      button: () => 'Write until the log is cut',
      act: async (hands, { cast }) => {
        const isCut = () => isBehindCut(hands.now().leader?.start, hands.now().nodes.get(cast.followers[0] as string)?.last);
        await hands.fill(cast.followers.at(-1) as string, 3000, isCut);
      },
      until: ({ cast, state }) => isBehindCut(state.leader?.start, state.nodes.get(cast.followers[0] as string)?.last),
      done: ({ cast, state }) => `The log of ${state.leader?.name} begins at ${count((state.leader?.start ?? 0) + 1)} now. What ${cast.followers[0]} needs next is gone.`,
      help: 'With “kvorum up --lab” this takes a few hundred writes. Other clusters need KVORUM_SNAPSHOT_LOG_BYTES=256KiB and KVORUM_TRAILING_ENTRIES=100.',
      patience: 45,
    },
    {
      title: 'A snapshot instead of the log',
      text: ({ cast }) => [
        `When ${cast.followers[0]} comes back, the leader cannot send it the missing entries. It sends the snapshot, in pieces, and then the log from there on.`,
      ],
      look: ({ cast }) => `Squares that fly to ${cast.followers[0]} are pieces of the snapshot.`,
      focus: ({ cast, state }) => state.nodes.get(cast.followers[0] as string)?.start,
      button: ({ cast }) => `Start ${cast.followers[0]} again`,
      act: (hands) => hands.heal(),
      until: ({ cast, state, before }) => isWhole(state)
        && (state.nodes.get(cast.followers[0] as string)?.start ?? 0) > (before.nodes.get(cast.followers[0] as string)?.last ?? Infinity),
      done: ({ cast, state }) => `${cast.followers[0]} took over the state as of entry ${count(state.nodes.get(cast.followers[0] as string)?.start ?? 0)} at once, and follows again.`,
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
  title: 'A cluster falls apart',
  summary: 'Two halves that do not hear each other, writes on both sides, and one history in the end.',
  minutes: 4,
  nodesMin: 3,
  steps: [
    {
      title: 'The network breaks',
      text: ({ cast }) => [
        `Cutting a cable will separate ${list(cast.minority)} from ${list(cast.majority)}. Neither side can tell whether the other is dead or only unreachable.`,
        `In the same moment a client writes tour/colour = plum to ${cast.leader}, which still believes that it leads.`,
      ],
      look: ({ cast }) => `The new entry in the log of ${cast.leader}: it stays dashed. And who leads on the other side?`,
      button: () => 'Cut the cable',
      act: async (hands, { cast }) => {
        await hands.partition([cast.minority, cast.majority]);
        // Its answer comes much later, if ever; nobody waits for it here.
        void hands.ask(cast.leader, 'put', 'tour/colour', 'plum');
      },
      until: (situation) => {
        const next = successor(situation);
        return next !== null && situation.cast.majority.includes(next) && situation.state.nodes.get(situation.cast.leader)?.role !== 'leader';
      },
      done: (situation) => `${successor(situation)} was elected by the ${situation.cast.majority.length} on its side. ${situation.cast.leader} heard no majority for a second and stopped leading: better no leader than two.`,
      help: 'It takes up to three seconds. When a node of the majority is stopped, nobody can win: “Heal all” and begin again.',
    },
    {
      title: 'The majority goes on',
      text: ({ cast }) => [
        `${cast.majority.length} of ${cast.names.length} nodes are a majority. Whatever they decide, the others can never decide otherwise: two majorities always share a node.`,
      ],
      look: ({ cast }) => `The logs of ${list(cast.majority)} get an entry in the colour of the new term.`,
      button: ({ cast }) => `Write tour/colour = teal to ${cast.majority[0]}`,
      act: async (hands, { cast }) => { await hands.ask(cast.majority[0] as string, 'put', 'tour/colour', 'teal'); },
      until: (situation) => isWritten(situation.answers.at(-1)) && isCommittedOn(situation, situation.cast.majority),
      done: ({ answers }) => `Written in ${duration(answers.at(-1)?.ms ?? 0)}, as if nothing had happened.`,
      help: 'See whether one node of the majority leads; then press the button once more.',
    },
    {
      title: 'The minority refuses',
      text: ({ cast }) => [
        `Now a client asks the other side. ${list(cast.minority)} cannot know what has been decided elsewhere. Saying “done” could be a lie, so ${cast.minority.length > 1 ? 'they wait' : 'it waits'} for a leader, and then ${cast.minority.length > 1 ? 'say' : 'says'} no.`,
        'That is the price: no answer rather than a wrong one.',
      ],
      look: () => 'The answer may take some seconds: a node hopes for a leader for a while.',
      button: ({ cast }) => `Write tour/colour = amber to ${cast.minority.at(-1)}`,
      act: async (hands, { cast }) => { await hands.ask(cast.minority.at(-1) as string, 'put', 'tour/colour', 'amber'); },
      until: ({ answers }) => answers.some((answer) => answer.request.value === 'amber' && !isWritten(answer)),
      done: ({ cast, answers }) => `Refused after ${duration(answers.at(-1)?.ms ?? 0)}. ${cast.minority.at(-1)} can still read its own copy, if somebody asks for an old value on purpose.`,
      help: 'A node waits about five seconds for a leader. Press the button again.',
      patience: 12,
    },
    {
      title: 'One history',
      text: ({ cast }) => [
        `The logs diverged during the partition. Where ${cast.leader} appended plum, the majority has the first entry of its new leader’s term, followed by teal.`,
        'Plum never reached a majority and was never acknowledged. Once the network is repaired, the leader’s entries replace it.',
      ],
      look: ({ cast }) => `The dashed entry of ${cast.leader}: it is replaced by one in the colour of the newer term.`,
      button: () => 'Repair the network',
      act: (hands) => hands.heal(),
      until: ({ state, cast }) => isWhole(state) && cast.minority.every((name) => (state.nodes.get(name)?.commit ?? 0) >= (state.leader?.commit ?? Infinity)),
      done: (situation) => `${replacement(situation)}All logs are the same, and ${situation.state.leader?.name} leads. ${electionNote(situation)}`,
      help: 'Connections need a moment to come back. “Heal all” ends faults that others have made.',
    },
    {
      title: 'What does a client see?',
      text: ({ cast }) => [
        `Ask the one that was on the wrong side: ${cast.leader}.`,
      ],
      look: () => 'The answer, and the way that it took.',
      button: ({ cast }) => `Read tour/colour on ${cast.leader}`,
      act: async (hands, { cast }) => { await hands.ask(cast.leader, 'get', 'tour/colour'); },
      until: ({ answers }) => answers.at(-1)?.status === 200,
      done: ({ answers }) => `${answers.at(-1)?.value}. Every client sees one history, whichever node it asks.`,
      help: 'Reading needs a leader. Wait a moment and press the button once more.',
    },
  ],
};

/** A response can arrive before the nodes have reported the step's entries. */
function isCommittedOn({ state, before, answers }: Situation, names: readonly string[]): boolean {
  const wanted = (before.leader?.last ?? 0) + answers.filter(isWritten).length;
  return names.every((name) => (state.nodes.get(name)?.commit ?? 0) >= wanted);
}

function replacement({ cast, before, state }: Situation): string {
  const old = before.nodes.get(cast.leader)?.log.findLast(([, , text]) => text === 'put tour/colour=plum');
  const now = state.nodes.get(cast.leader)?.log.find(([index]) => index === old?.[0]);
  return old && now && old[1] !== now[1] ? `At index ${count(old[0])}, an entry of term ${now[1]} replaced plum. ` : '';
}

function isWritten(answer: Situation['answers'][number] | undefined): boolean {
  return answer !== undefined && answer.status >= 200 && answer.status < 300;
}
