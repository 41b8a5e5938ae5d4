import { duration } from '../../../recording/words';
import { electionNote, isWhole, list, successor, type Cast, type Situation, type Tour } from './tour';

export const election: Tour = {
  id: 'election',
  title: 'How a leader is elected',
  summary: 'Heartbeats, timeouts and votes, and why a term never has two leaders.',
  lessons: [
    'A follower that hears no heartbeat within its election timeout starts a pre-vote, and then an election.',
    'A pre-vote keeps one disconnected node from disrupting a healthy leader.',
    'A leader needs the votes of a majority, and each node votes once per term.',
  ],
  minutes: 3,
  nodesMin: 3,
  steps: [
    {
      title: 'One node is the leader',
      staysLive: true,
      text: ({ cast }) => [
        `These ${cast.names.length} nodes hold the same data. ${cast.leader} is the leader: it orders every write, and the followers copy its log.`,
        `${cast.leader} sends them a heartbeat ten times a second.`,
      ],
      look: ({ cast }) => `The arc around each follower is its election timer. Every heartbeat from ${cast.leader} resets it.`,
      until: ({ state }) => isWhole(state),
      done: ({ state, cast }) => `${cast.leader} is the leader of term ${state.leader?.term ?? '?'}. Every election starts a new term, and each term has at most one leader.`,
      help: 'A fault from outside the tour may be active. “Heal all” ends it.',
    },
    {
      title: 'One follower times out',
      slowsPreVotes: true,
      text: ({ cast }) => [
        `What if ${cast.followers[0]} times out while the others still hear the leader? Its own connection may be at fault.`,
        'It starts with a pre-vote: it asks the others whether they would vote for it.',
      ],
      predict: {
        question: ({ cast }) => `Will ${cast.followers[0]} replace ${cast.leader} as the leader?`,
        isYes: ({ cast, state }) => state.leader?.name === cast.followers[0],
      },
      look: ({ cast }) => `Diamonds are vote requests, and crosses are rejections. ${cast.followers[0]} becomes a diamond itself while it asks.`,
      button: ({ cast }) => `Make ${cast.followers[0]} time out`,
      act: (hands, { cast }) => hands.node(cast.followers[0] as string, 'campaign'),
      until: ({ cast, events, state }) => events.some((event) => event.k === 'state' && event.n === cast.followers[0] && event.role === 'pre-candidate')
        && events.some((event) => event.k === 'message' && event.n === cast.followers[0] && event.granted === false)
        && state.nodes.get(cast.followers[0] as string)?.role === 'follower',
      done: ({ cast, state }) => `The others still hear ${cast.leader} and granted no pre-vote. ${cast.followers[0]} is a follower again, and the term is still ${state.leader?.term ?? '?'}.`,
      help: 'Press the button again: a heartbeat may have arrived at the same moment.',
    },
    {
      title: 'The leader falls silent',
      text: ({ cast }) => [
        `Next we cut ${cast.leader} off. Each follower has a different, random election timeout of one to two seconds, so they rarely time out together.`,
        `The first to time out holds a pre-vote, starts a new term, votes for itself and asks for the other votes. ${cast.quorum} of ${cast.names.length} make it leader.`,
      ],
      look: () => 'The arcs run down. The vote is shown in slow motion: it really takes a few milliseconds.',
      button: ({ cast }) => `Cut ${cast.leader} off`,
      act: (hands, { cast }) => hands.fault({ kind: 'isolate', nodes: [cast.leader] }),
      until: (situation) => successor(situation) !== null,
      done: (situation) => `${successor(situation)} is the leader of term ${situation.state.leader?.term}.${electionTime(situation)}`,
      help: 'An election starts within two seconds. If most nodes are down, no candidate can win: “Heal all” restarts them.',
    },
    {
      title: 'The old leader returns',
      text: ({ cast }) => [
        `${cast.leader} knows nothing of the election. A leader that hears from no majority for a second steps down.`,
        'Once reconnected, it receives messages from a newer term.',
      ],
      predict: {
        question: ({ cast }) => `Will ${cast.leader} become the leader again?`,
        isYes: ({ cast, state }) => state.leader?.name === cast.leader,
      },
      look: ({ cast }) => `The term beside ${cast.leader}, and whether there is another election.`,
      button: ({ cast }) => `Reconnect ${cast.leader}`,
      act: (hands) => hands.heal(),
      until: ({ state }) => isWhole(state),
      done: (situation) => `All nodes follow ${situation.state.leader?.name}. ${electionNote(situation)}`,
      help: 'Wait a moment: it follows with the next heartbeat from the new leader.',
    },
  ],
};

/** From the first vote that was asked for to the leader. */
function electionTime({ events, state }: Situation): string {
  const end = events.find((event) => event.k === 'state' && event.role === 'leader' && event.term === state.leader?.term)?.t;
  const start = events.findLast((event) => event.k === 'state' && event.role === 'pre-candidate' && event.t <= (end ?? 0) && event.n === state.leader?.name)?.t;
  return end && start ? ` From its pre-vote to the last vote it took ${duration(Math.max(1, end - start))}.` : '';
}

export const splitVote: Tour = {
  id: 'split-vote',
  title: 'A split vote',
  summary: 'Two nodes stand for election at once, and neither gets a majority.',
  lessons: [
    'A split vote leaves a term without a leader. It costs time, but never consistency.',
    'Random election timeouts make it unlikely that the next attempt is split too.',
  ],
  minutes: 2,
  nodesMin: 3,
  steps: [
    {
      title: 'Two candidates',
      text: ({ cast }) => [
        'Each node has one vote per term and gives it to the first suitable candidate. Two simultaneous candidates can split the votes.',
        `Random timeouts and pre-votes make that rare. To force it, we cut ${cast.leader} off, split the others into two sides, and make one node on each side start an election without a pre-vote.`,
      ],
      predict: {
        question: () => 'Will one of the two candidates win this term?',
        isYes: (situation) => successor(situation) !== null,
      },
      look: ({ cast }) => `A dot fills for each vote that a candidate has. It takes ${cast.quorum}.`,
      button: ({ cast }) => `Make ${list(candidates(cast))} candidates`,
      act: async (hands, { cast }) => {
        await hands.partition([[cast.leader], ...sides(cast)]);
        await hands.wait(leaderForgotten);
        await Promise.all(candidates(cast).map((name) => hands.node(name, 'candidate')));
      },
      until: ({ state, cast }) => {
        const [one, other] = candidates(cast).map((name) => state.nodes.get(name));
        return one?.role === 'candidate' && other?.role === 'candidate' && one.term === other.term
          && one.votes.length + other.votes.length === cast.names.length - 1
          && state.present.every((node) => node.role !== 'pre-candidate' || node.name === cast.leader);
      },
      done: ({ state, cast }) => `${list(candidates(cast))} are candidates in the same term, ${state.nodes.get(candidates(cast)[0])?.term ?? '?'}, and neither can get ${cast.quorum} of ${cast.names.length} votes. This term will never have a leader.${state.nodes.get(cast.leader)?.role === 'pre-candidate' ? ` ${cast.leader} is cut off, so its pre-vote gets no response.` : ''}`,
      help: 'One of them may have been faster than the other. Press the button again.',
    },
    {
      title: 'The next attempt decides',
      text: () => [
        'Each node picks a new random timeout and tries again, starting with a pre-vote. Next we reconnect the two sides.',
        'The first to time out usually wins its pre-vote before the next one times out. It starts a new term and collects the votes.',
      ],
      look: () => 'The term increases, and one node wins it.',
      button: () => 'Reconnect the two sides',
      act: (hands, { cast }) => hands.partition([[cast.leader], sides(cast).flat()]),
      until: ({ state, cast }) => state.leader !== null && state.leader.name !== cast.leader,
      done: ({ state }) => `${state.leader?.name} is the leader of term ${state.leader?.term}.`,
      help: 'Another vote may have been split. That resolves within a few seconds.',
    },
    {
      title: 'The old leader returns',
      text: ({ cast }) => [`${cast.leader} was cut off throughout. Once reconnected, it becomes a follower.`],
      look: () => 'Its term jumps to that of the others.',
      button: ({ cast }) => `Reconnect ${cast.leader}`,
      act: (hands) => hands.heal(),
      until: ({ state }) => isWhole(state),
      done: ({ state }) => `All nodes follow ${state.leader?.name} in term ${state.leader?.term}.`,
      help: 'Wait a moment, or use “Heal all”.',
    },
  ],
};

/** All but the leader of the beginning, in two halves: together a majority, each alone none. */
function sides(cast: Cast): [string[], string[]] {
  const others = cast.names.filter((name) => name !== cast.leader);
  const half = Math.ceil(others.length / 2);
  return [others.slice(0, half), others.slice(half)];
}

/** One on each side. */
function candidates(cast: Cast): [string, string] {
  const [one, other] = sides(cast);
  return [one[0] as string, other[0] as string];
}

/** Milliseconds after which a node that misses its leader gives its vote to another one: the shortest election timeout. */
const leaderForgotten = 1_100;
