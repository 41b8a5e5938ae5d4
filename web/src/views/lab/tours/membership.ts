import { electionNote, successor, type Situation, type Tour } from './tour';

export const membership: Tour = {
  id: 'membership',
  title: 'A node joins and leaves',
  summary: 'The membership changes while the cluster stays available.',
  lessons: [
    'A new node starts as a learner and becomes a voter only after it has caught up.',
    'Membership changes are log entries, made in steps whose majorities overlap.',
  ],
  minutes: 3,
  nodesMin: 3,
  steps: [
    {
      title: 'A new node',
      text: ({ cast }) => [
        `${cast.names.length} nodes are voters, and ${cast.quorum} of them form a majority. Now another node joins.`,
        'Its log is empty, so as a voter it could delay commits. It starts as a learner: it receives the log but does not count towards a majority.',
      ],
      look: () => 'A square appears in the picture. Its log fills.',
      button: () => 'Start a node that joins',
      act: (hands) => hands.join(),
      until: (situation) => {
        const node = situation.state.nodes.get(newcomer(situation) ?? '');
        return node !== undefined && node.up && node.last > 0;
      },
      done: (situation) => `${newcomer(situation)} has joined as a learner${voters(situation.state).length > situation.cast.names.length ? ', and has already been promoted' : ''}.`,
      help: 'A new process needs a few seconds. If this page cannot start one, it shows the command.',
      patience: 20,
    },
    {
      title: 'It becomes a voter',
      text: (situation) => [
        `As soon as ${newcomer(situation) ?? 'it'} has caught up, the leader promotes it automatically.`,
        'Two majorities that do not share a node could decide two different things. So Raft changes the voters in steps whose majorities always overlap.',
      ],
      look: () => 'The square becomes a circle.',
      until: ({ cast, state }) => voters(state).length > cast.names.length && state.present.every((node) => node.commit === state.leader?.last),
      done: ({ state }) => `${voters(state).length} nodes are now voters, and a majority is ${Math.floor(voters(state).length / 2) + 1}.`,
      help: 'It must catch up first. That takes longer while a node is down or slow.',
      patience: 15,
    },
    {
      title: 'It is removed',
      text: (situation) => [
        `Removing ${newcomer(situation) ?? 'it'} also goes through the log, and is final once its entries are committed.`,
        'The node exits when it learns of its removal.',
      ],
      predict: {
        question: () => 'Does the removal need a new election?',
        isYes: (situation) => successor(situation) !== null,
      },
      look: () => 'The membership entries in the logs.',
      button: (situation) => `Remove ${newcomer(situation) ?? 'it'}`,
      act: (hands, situation) => hands.remove(newcomer(situation) ?? ''),
      until: ({ cast, state }) => voters(state).length === cast.names.length && state.present.length === cast.names.length
        && state.leader !== null && state.leader.commit === state.leader.last,
      done: (situation) => `${situation.cast.names.length} nodes are voters again. ${electionNote(situation)}`,
      help: 'A change needs a leader and a majority. Press the button again.',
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

