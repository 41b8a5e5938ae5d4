import type { ClusterState } from '../../../recording/cluster';
import { duration } from '../../../recording/words';
import { isSuccess, type Hands, type Situation, type Tour } from './tour';

// These tours run only in the simulator, where n1 is the first leader of five. The same steps run with and without the
// safeguard, and each `until` holds what the step's result claims.

const key = 'tour/colour';

const roleOf = (state: ClusterState, name: string) => state.nodes.get(name)?.role;
const termOf = (state: ClusterState, name: string) => state.nodes.get(name)?.term ?? 0;
const leads = (state: ClusterState, name: string) => state.leader?.name === name;
const plumIndex = (state: ClusterState, name: string) => state.nodes.get(name)?.log.find(([, , text]) => text.endsWith('=plum'))?.[0];
const havePlum = (state: ClusterState) => state.presentNames.filter((name) => plumIndex(state, name) !== undefined).sort().join();
const isPlumCommitted = ({ state }: Situation) => (state.nodes.get('n1')?.commit ?? 0) >= (plumIndex(state, 'n1') ?? Infinity);
const votedFor = (state: ClusterState, name: string, voters: string[]) =>
  voters.every((voter) => state.nodes.get(voter)?.vote === name && termOf(state, voter) === termOf(state, name));
const cut = (hands: Hands, from: string[], to: string[]) => hands.fault({ kind: 'cut', from, to });

export const figure8: Tour = {
  id: 'figure-8',
  title: 'Figure 8: a majority is not enough',
  summary: 'From the Raft paper: an entry is on a majority and is still overwritten. LogCabin and PySyncObj once committed it.',
  minutes: 4,
  nodesMin: 5,
  bug: { mutant: 1, safeguard: 'A leader counts replicas only for entries of its own term.' },
  sendsSingleEntries: true,
  lessons: [
    'An entry from an earlier term can be overwritten even while a majority stores it.',
    'A leader therefore commits by counting only in its own term. That also commits all earlier entries.',
    'Had the first entry of its new term reached n3, n5 could not have won, and plum would have been safe.',
  ],
  steps: [
    {
      title: 'An entry reaches one follower',
      text: () => ['The leader, n1, receives a write. A partition lets it replicate the entry only to n2.'],
      look: () => 'The entry is dashed in two logs: it is not committed.',
      button: () => 'Write plum to n1',
      act: async (hands) => {
        await hands.partition([['n1', 'n2'], ['n3', 'n4', 'n5']]);
        void hands.ask('n1', 'put', key, 'plum');
        await hands.wait(50);
      },
      until: ({ state }) => havePlum(state) === 'n1,n2',
      done: ({ state }) => `Plum is entry ${plumIndex(state, 'n1')} on n1 and n2, which is two nodes of five.`,
    },
    {
      title: 'Another leader, another entry',
      text: () => [
        'Now n1 crashes, and n5 is elected by n3 and n4. Like every new leader, it appends an entry of its own term.',
        'Its messages are lost before that entry reaches any follower.',
      ],
      look: () => 'The last entry of n5 has the same index as plum, but a newer term.',
      button: () => 'Crash n1',
      act: async (hands) => {
        await hands.node('n1', 'kill');
        await cut(hands, ['n3', 'n4'], ['n3', 'n4']);
        await hands.until((state) => votedFor(state, 'n5', ['n3', 'n4']));
        await cut(hands, ['n5'], ['n3', 'n4']);
        await hands.until((state) => leads(state, 'n5'));
        await hands.wait(50);
      },
      until: ({ state }) => leads(state, 'n5') && state.nodes.get('n5')?.last === plumIndex(state, 'n2'),
      done: ({ state }) => `Only n5 has entry ${plumIndex(state, 'n2')} from term ${termOf(state, 'n5')}. It conflicts with plum.`,
    },
    {
      title: 'Plum reaches a majority',
      text: () => [
        'Now n5 crashes. n1 restarts, is elected by n2 and n3, and resumes replicating plum, which is from an old term.',
        'Its messages are lost once n3 has plum, before n3 gets the first entry of the new term.',
      ],
      predict: { question: () => 'Three of five nodes will store plum. Will n1 commit it?', isYes: isPlumCommitted },
      look: () => 'Whether plum turns solid in the log of n1.',
      button: () => 'Crash n5 and restart n1',
      act: async (hands) => {
        await hands.node('n5', 'kill');
        await hands.heal('cut');
        await hands.partition([['n1', 'n2', 'n3'], ['n4', 'n5']]);
        await cut(hands, ['n2', 'n3'], ['n2', 'n3']);
        await hands.node('n1', 'restart');
        await hands.until((state) => plumIndex(state, 'n3') !== undefined);
        await cut(hands, ['n1'], ['n2', 'n3']);
        await hands.wait(50);
        await hands.ask('n1', 'get-local', key);
      },
      until: (situation) => havePlum(situation.state) === 'n1,n2,n3' && isPlumCommitted(situation) === situation.hasBug
        && (situation.answers.at(-1)?.value === 'plum') === situation.hasBug,
      done: ({ hasBug }) => hasBug ? 'n1 counted three copies, committed plum and applied it. A client that reads on n1 sees plum.'
        : 'n1 does not commit plum, because no entry of its own term has reached a majority. No client can see plum.',
    },
    {
      title: 'The other entry wins',
      text: () => ['Now n1 crashes again, n2 is cut off, and n5 restarts. Its last entry has a newer term than the last entries of n3 and n4.'],
      predict: { question: () => 'Can n5 be elected, although it lacks plum?', isYes: ({ state }) => leads(state, 'n5') },
      look: () => 'Plum in the log of n3.',
      button: () => 'Crash n1 and restart n5',
      act: async (hands) => {
        await hands.node('n1', 'kill');
        await hands.heal('cut');
        await hands.partition([['n1', 'n2'], ['n3', 'n4', 'n5']]);
        await hands.node('n5', 'restart');
        await hands.until((state) => leads(state, 'n5'));
        await hands.ask('n5', 'get', key);
      },
      until: ({ state, answers }) => havePlum(state) === 'n1,n2' && answers.at(-1)?.status === 404,
      done: ({ hasBug }) => `n5 was elected and overwrote plum on n3. ${hasBug
        ? 'A committed write that a client has already read is lost.' : 'That is harmless: plum was never committed.'}`,
    },
  ],
};

export const staleRead: Tour = {
  id: 'stale-read',
  title: 'A stale read (Xraft #39)',
  summary: 'A follower serves a read from its own state, without asking the leader.',
  minutes: 2,
  nodesMin: 5,
  bug: { mutant: 58, safeguard: 'A follower gets the commit index from the leader before it serves a read.' },
  lessons: [
    'A follower cannot tell from its own state whether it is up to date.',
    'A linearizable read needs the leader to confirm its commit index with a majority.',
  ],
  steps: [
    {
      title: 'All nodes agree',
      text: () => ['A client writes teal, and every node applies it.'],
      look: () => 'The entry turns solid in all five logs.',
      button: () => 'Write teal',
      act: async (hands) => { await hands.ask('n1', 'put', key, 'teal'); },
      until: ({ state, answers }) => isSuccess(answers[0]) && state.present.every((node) => node.applied === state.leader?.last),
      done: () => 'All five nodes hold teal.',
    },
    {
      title: 'One follower falls behind',
      text: () => ['Next n5 is cut off, and the client overwrites teal with plum. The other four are a majority.'],
      look: () => 'The log of n5 ends at teal.',
      button: () => 'Cut n5 off and write plum',
      act: async (hands) => {
        await hands.fault({ kind: 'isolate', nodes: ['n5'] });
        await hands.ask('n1', 'put', key, 'plum');
      },
      until: ({ state, answers }) => isSuccess(answers[0]) && havePlum(state) === 'n1,n2,n3,n4',
      done: () => 'Plum is acknowledged. From now on no read may return teal.',
    },
    {
      title: 'The client reads from n5',
      text: () => ['The same client now reads from n5, which has not noticed that it is cut off.'],
      predict: { question: () => 'Will n5 return a value?', isYes: ({ answers }) => isSuccess(answers[0]) },
      look: () => 'The response appears below.',
      button: () => 'Read on n5',
      act: async (hands) => { await hands.ask('n5', 'get', key); },
      until: ({ answers, hasBug }) => hasBug ? answers[0]?.value === 'teal' : answers[0]?.status === 503,
      done: ({ answers, hasBug }) => hasBug ? 'n5 returned teal, a value that the client had already overwritten. That violates linearizability.'
        : `n5 could not reach the leader and refused the read after ${duration(answers[0]?.ms ?? 0)}. The client can retry on another node.`,
    },
  ],
};

export const unsyncedLeader: Tour = {
  id: 'unsynced-leader',
  title: 'A lost write (etcd #14370)',
  summary: 'A write is acknowledged before the leader has it on disk. etcd did this with one node; here there are five.',
  minutes: 2,
  nodesMin: 5,
  bug: { mutant: 13, safeguard: 'The leader counts its own copy only after its disk has synced.' },
  lessons: [
    'A copy in memory does not survive a power failure, so it must not count towards a majority.',
    'Losing a write that was never acknowledged is allowed. Losing an acknowledged write is not.',
  ],
  steps: [
    {
      title: 'Two copies on disk, one in memory',
      text: () => [
        'The leader, n1, has a slow disk and can reach only n2 and n3. It sends a new entry to them while its own sync is still running.',
      ],
      predict: { question: () => 'Will the write be acknowledged before the sync on n1 ends?', isYes: ({ answers }) => isSuccess(answers[0]) },
      look: () => 'Whether plum turns solid.',
      button: () => 'Write plum through n2',
      act: async (hands) => {
        await hands.partition([['n1', 'n2', 'n3'], ['n4', 'n5']]);
        await hands.fault({ kind: 'slow-disk', nodes: ['n1'], amount: 800 });
        void hands.ask('n2', 'put', key, 'plum');
        await hands.wait(300);
      },
      until: ({ state, answers, hasBug }) => havePlum(state) === 'n1,n2,n3' && isSuccess(answers[0]) === hasBug,
      done: ({ hasBug }) => hasBug ? 'n1 counted its unsynced copy as the third, and the client was told that the write succeeded.'
        : 'Only two disks have plum, so it is not committed. The client is still waiting.',
    },
    {
      title: 'The leader loses power',
      text: () => ['Before its sync ends, n1 loses power. When it restarts, the partition has moved: it reaches n4 and n5 instead.'],
      look: () => 'The log that n1 recovers from its disk.',
      button: () => 'Cut the power of n1',
      act: async (hands) => {
        await hands.node('n1', 'kill');
        await hands.heal('slow-disk');
        await hands.partition([['n2', 'n3'], ['n1', 'n4', 'n5']]);
        await hands.wait(500);
        await hands.node('n1', 'restart');
      },
      until: ({ state }) => state.leader !== null && state.leader.commit === state.leader.last && havePlum(state) === 'n2,n3',
      done: ({ state }) => `n1 came back without plum. ${state.leader?.name} was elected by a majority in which no node has it.`,
    },
    {
      title: 'The client reads it back',
      text: () => ['The client now reads the key from the new majority.'],
      look: () => 'The response appears below.',
      button: () => 'Read on n4',
      act: async (hands) => { await hands.ask('n4', 'get', key); },
      until: ({ answers }) => answers[0]?.status === 404,
      done: ({ hasBug }) => hasBug ? 'The key does not exist: an acknowledged write is lost.'
        : 'The key does not exist. That is correct, because the write was never acknowledged.',
    },
  ],
};

export const doubleVote: Tour = {
  id: 'double-vote',
  title: 'Two leaders (PySyncObj #84)',
  summary: 'A node keeps its vote only in memory, restarts, and votes again in the same term.',
  minutes: 2,
  nodesMin: 5,
  bug: { mutant: 2, safeguard: 'A node syncs its vote to disk before it sends it.' },
  lessons: [
    'Any two majorities share a node. One leader per term depends on that node voting only once.',
    'The term and the vote must therefore be on disk before a vote is sent.',
  ],
  steps: [
    {
      title: 'n3 votes for n2',
      text: () => [
        'A partition deposes the leader. Then n2 starts an election and gets the votes of n1 and n3.',
        'Its messages to n3 are lost from then on, so n3 does not learn the result.',
      ],
      look: () => 'The vote beside n3.',
      button: () => 'Make n2 a candidate',
      act: async (hands) => {
        await hands.partition([['n1'], ['n2', 'n3'], ['n4', 'n5']]);
        await hands.until((state) => state.present.every((node) => node.leader === null));
        await hands.partition([['n1', 'n2', 'n3'], ['n4', 'n5']]);
        await hands.node('n2', 'candidate');
        await hands.until((state) => votedFor(state, 'n2', ['n1', 'n3']));
        await cut(hands, ['n2'], ['n3']);
      },
      until: ({ state }) => leads(state, 'n2') && votedFor(state, 'n2', ['n3']),
      done: ({ state }) => `n2 is the leader of term ${termOf(state, 'n2')}, with the votes of n1, n2 and n3.`,
    },
    {
      title: 'n3 restarts',
      text: () => ['Now n3 crashes and restarts. The partition moves, so that it reaches n4 and n5, which know nothing of the election.'],
      look: () => 'The term and the vote beside n3.',
      button: () => 'Restart n3',
      act: async (hands) => {
        await hands.node('n3', 'kill');
        await hands.heal('cut');
        await hands.partition([['n1', 'n2'], ['n3', 'n4', 'n5']]);
        await hands.node('n3', 'restart');
        await hands.wait(60);
      },
      until: ({ state, hasBug }) => state.nodes.get('n3')?.vote === (hasBug ? null : 'n2') && termOf(state, 'n4') < termOf(state, 'n2'),
      done: ({ hasBug }) => hasBug ? 'n3 has forgotten that it voted.' : 'n3 recovered its vote for n2 from disk.',
    },
    {
      title: 'n4 asks for the same term',
      text: () => ['Now n4 starts an election for the term that n2 has won. It has its own vote and that of n5, and needs that of n3.'],
      predict: { question: () => 'Will n4 become a second leader of this term?', isYes: ({ state }) => roleOf(state, 'n4') === 'leader' },
      look: () => 'The response from n3: a diamond is a vote, and a cross is a rejection.',
      button: () => 'Make n4 a candidate',
      act: async (hands) => {
        await hands.node('n4', 'candidate');
        await hands.wait(40);
      },
      until: ({ state, hasBug }) => roleOf(state, 'n2') === 'leader' && termOf(state, 'n4') === termOf(state, 'n2')
        && roleOf(state, 'n4') === (hasBug ? 'leader' : 'candidate') && votedFor(state, hasBug ? 'n4' : 'n2', ['n3']),
      done: ({ state, hasBug }) => hasBug
        ? `n3 voted twice, so n2 and n4 are both leaders of term ${termOf(state, 'n2')}. They can write different entries with the same index and term.`
        : `n3 rejected the request, so n4 has only two votes. n2 remains the only leader of term ${termOf(state, 'n2')}.`,
    },
  ],
};
