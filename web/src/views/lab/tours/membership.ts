import type { Situation, Tour } from './tour';

export const membership: Tour = {
  id: 'membership',
  title: 'A node joins, and goes',
  summary: 'Change who belongs to the cluster while everybody goes on working.',
  minutes: 3,
  nodesMin: 3,
  steps: [
    {
      title: 'A new node',
      text: ({ cast }) => [
        `${cast.names.length} nodes vote, and ${cast.quorum} of them decide. Now one more joins.`,
        'Its log is empty, so as a voter it could delay commits. It starts as a learner: it receives the log but does not count towards a majority.',
      ],
      look: () => 'A square appears in the picture. Its log fills.',
      button: () => 'Start a node that joins',
      act: (hands) => hands.join(),
      until: (situation) => {
        const node = situation.state.nodes.get(newcomer(situation) ?? '');
        return node !== undefined && node.up && node.told !== null;
      },
      done: (situation) => `${newcomer(situation)} has joined as a learner${voters(situation.state).length > situation.cast.names.length ? ', and has already been promoted' : ''}.`,
      help: 'A new process needs a few seconds. When this page cannot start one, it says how you can, in a terminal.',
      patience: 20,
    },
    {
      title: 'It gets its vote',
      text: (situation) => [
        `As soon as ${newcomer(situation) ?? 'it'} has caught up, the leader makes it a voter by itself.`,
        'Two majorities that do not share a node could decide two different things. So Raft changes the voters in steps whose majorities always overlap.',
      ],
      look: () => 'The square becomes a circle.',
      until: ({ cast, state }) => voters(state).length > cast.names.length,
      done: ({ state }) => `${voters(state).length} nodes vote now, and ${Math.floor(voters(state).length / 2) + 1} decide.`,
      help: 'It must catch up first. While a node is away or slow, that takes longer.',
      patience: 15,
    },
    {
      title: 'And it goes again',
      text: (situation) => [
        `Taking ${newcomer(situation) ?? 'it'} away is a write like any other: an entry in the log. When a majority has it, it holds for all.`,
        'The node exits when it learns of its removal.',
      ],
      look: () => 'The entry that changes the members, in the logs.',
      button: (situation) => `Take ${newcomer(situation) ?? 'it'} away`,
      act: (hands, situation) => hands.remove(newcomer(situation) ?? ''),
      until: ({ cast, state }) => voters(state).length === cast.names.length && state.present.length === cast.names.length && state.leader !== null,
      done: ({ cast }) => `${cast.names.length} nodes vote as before.`,
      help: 'A change needs a leader and a majority. Press the button once more.',
    },
  ],
};

function voters(state: Situation['state']): string[] {
  return state.members.filter((member) => member.kind === 'voter').map((member) => member.name);
}

/** The member that was not there when the tour began. */
export function newcomer({ cast, state }: Situation): string | null {
  return state.members.find((member) => !cast.names.includes(member.name))?.name ?? null;
}

