import { roleHints, termHint } from '../recording/words';

/** Raft's vocabulary, by the pattern of its word forms. */
const glossary: [RegExp, string | undefined][] = ([
  ['pre-votes?', roleHints['pre-candidate']],
  ['terms?', termHint],
  ['candidates?', roleHints.candidate],
  ['learners?', roleHints.learner],
  ['voters?', 'A voter takes part in elections and counts towards a majority.'],
  ['heartbeats?', 'A heartbeat is the leader’s periodic message that resets the followers’ election timers.'],
  ['election timeout', 'How long a follower waits for the leader before it starts a pre-vote. Each node picks it at random.'],
  ['majority|majorities|quorum', 'More than half of the voters. Any two majorities share at least one node.'],
  ['commit index', 'The last log entry that a node knows to be committed.'],
  ['match index', 'The last entry that the leader knows a follower has on disk.'],
  ['next index', 'The entry that the leader sends to a follower next.'],
  ['committed', 'A committed entry can never be lost or replaced, so it is safe to apply.'],
  ['applied|applies', 'Applying an entry executes it against the node’s key-value store.'],
  ['snapshots?', 'A snapshot is a saved copy of the whole state. It replaces the log up to that point.'],
  ['compacted|compacts', 'Compaction discards log entries that a snapshot covers.'],
  ['sync(?:s|ed)?', 'A sync forces written data onto the disk, so that it survives a power failure.'],
  ['partition', 'A network failure that splits the nodes into groups that cannot reach each other.'],
  ['linearizab(?:le|ility)', 'Every read sees all writes that were acknowledged before it began.'],
] as const).map(([pattern, hint]) => [new RegExp(`^(?:${pattern})$`, 'i'), hint]);

const anyTerm = glossary.map(([pattern]) => pattern.source.slice(1, -1));

/** Text in which Raft's terms are explained on hover, once each, and the names of nodes stand out. */
export function Terms({ text, names = [] }: { text: string; names?: readonly string[] }) {
  const escaped = names.map((name) => name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  const parts = text.split(new RegExp(`(?<![\\w-])(${[...escaped, ...anyTerm].join('|')})(?![\\w-])`, 'i'));
  const explained = new Set<string>();
  return (
    <>
      {parts.map((part, index) => {
        if (index % 2 === 0) return part;
        if (names.includes(part)) return <b key={index}>{part}</b>;
        const hint = glossary.find(([pattern]) => pattern.test(part))?.[1];
        if (!hint || explained.has(hint)) return part;
        explained.add(hint);
        return <span key={index} class="explained" title={hint}>{part}</span>;
      })}
    </>
  );
}
