import { duration } from '../../../recording/words';
import { electionNote, isWhole, list, successor, type Cast, type Situation, type Tour } from './tour';

export const election: Tour = {
  id: 'election',
  title: 'How a leader is elected',
  summary: 'Who leads, who finds out that nobody does, and why there are never two.',
  minutes: 3,
  nodesMin: 3,
  steps: [
    {
      title: 'One node leads',
      staysLive: true,
      text: ({ cast }) => [
        `These ${cast.names.length} nodes keep the same data. One of them, ${cast.leader}, leads: every write goes through it, and the others do as it says.`,
        `${cast.leader} sends them a heartbeat ten times a second.`,
      ],
      look: ({ cast }) => `The arc around each follower is its election timer. Every heartbeat from ${cast.leader} resets it.`,
      until: ({ state }) => isWhole(state),
      done: ({ state, cast }) => `${cast.leader} leads in term ${state.leader?.term ?? '?'}. A term is a number that grows with each election; each has at most one leader.`,
      help: 'Somebody may have broken the cluster elsewhere. “Heal all” below the picture ends that.',
    },
    {
      title: 'A pre-vote protects the leader',
      slowsPreVotes: true,
      text: ({ cast }) => [
        `What if ${cast.followers[0]} misses its leader, and the others do not? Perhaps only its own cable is loose.`,
        'It must not disrupt the cluster, so it starts with a pre-vote: it asks the others whether they would vote for it.',
      ],
      look: ({ cast }) => `Diamonds are vote requests, and crosses are rejections. ${cast.followers[0]} becomes a diamond itself while it asks.`,
      button: ({ cast }) => `Make ${cast.followers[0]} time out`,
      act: (hands, { cast }) => hands.node(cast.followers[0] as string, 'campaign'),
      until: ({ cast, events, state }) => events.some((event) => event.k === 'state' && event.n === cast.followers[0] && event.role === 'pre-candidate')
        && state.nodes.get(cast.followers[0] as string)?.role === 'follower',
      done: ({ cast, state }) => `The others still hear ${cast.leader} and said no. ${cast.followers[0]} follows again, and the term is ${state.leader?.term ?? '?'} as before: nobody was disturbed.`,
      help: 'Press the button once more: the node may just have heard its leader.',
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
      done: (situation) => `${successor(situation)} leads in term ${situation.state.leader?.term}.${electionTime(situation)}`,
      help: 'It takes two seconds at most, then an election. When most nodes are stopped, nobody can win: “Heal all” brings them back.',
    },
    {
      title: 'The old leader returns',
      text: ({ cast }) => [
        `${cast.leader} has not heard of any of this. But no majority answered it, so after a second it stopped leading by itself.`,
        'When it is let back, it hears of a newer term. Whoever knows the newer term is right.',
      ],
      look: ({ cast }) => `The term beside ${cast.leader}, and whether there is another election.`,
      button: ({ cast }) => `Let ${cast.leader} back`,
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
  summary: 'Several want to lead in the same moment, and nobody has a majority.',
  minutes: 2,
  nodesMin: 3,
  steps: [
    {
      title: 'Two candidates, no majority',
      text: ({ cast }) => [
        'Each node has one vote in a term, and gives it to whoever asks first. When two ask at the same time, the votes can be split so that nobody has a majority.',
        `Random timeouts and pre-votes make that rare. To force it, we cut ${cast.leader} off, split the others into two sides, and make one node on each side start an election without a pre-vote.`,
      ],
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
          && state.present.every((node) => node.role !== 'pre-candidate' || node.name === cast.leader);
      },
      done: ({ state, cast }) => `${list(candidates(cast))} are candidates in the same term, ${state.nodes.get(candidates(cast)[0])?.term ?? '?'}, and neither can get ${cast.quorum} of ${cast.names.length} votes. This term will never have a leader.${state.nodes.get(cast.leader)?.role === 'pre-candidate' ? ` ${cast.leader} is cut off, so its pre-vote gets no response.` : ''}`,
      help: 'One of them may have been faster than the other. Press the button once more.',
    },
    {
      title: 'The next try decides',
      text: () => [
        'Each node picks a new random timeout and tries again, starting with a pre-vote. Next we reconnect the two sides.',
        'The first to time out usually wins its pre-vote before the next one times out. It starts a new term and collects the votes.',
      ],
      look: () => 'The term: it grows by one, and somebody leads in it.',
      button: () => 'Join the two sides',
      act: (hands, { cast }) => hands.partition([[cast.leader], sides(cast).flat()]),
      until: ({ state, cast }) => state.leader !== null && state.leader.name !== cast.leader,
      done: ({ state }) => `${state.leader?.name} leads in term ${state.leader?.term}.`,
      help: 'Another vote may have been split. It ends after some seconds at most.',
    },
    {
      title: 'All together again',
      text: ({ cast }) => [`${cast.leader} was cut off all the time. When it comes back, it follows like everybody else.`],
      look: () => 'Its term jumps to that of the others.',
      button: () => 'Let it back',
      act: (hands) => hands.heal(),
      until: ({ state }) => isWhole(state),
      done: ({ state }) => `All follow ${state.leader?.name} in term ${state.leader?.term}.`,
      help: 'Wait a moment, or use “Heal all” below the picture.',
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
