import { Refusal } from '../../node';

/** What went wrong, what became of the request, and what a person can do. */
export interface Trouble {
  title: string;
  text: string;
  /** The write may have been applied, or may still be. */
  isUnknown: boolean;
}

const problems: Record<string, [title: string, text: string]> = {
  'no-leader': ['No leader', 'A majority is unreachable, or an election is in progress. Nothing was changed; try again in a moment.'],
  'proposal-dropped': ['The leader changed', 'Nothing was changed; try again.'],
  'outcome-unknown': ['The outcome of the write is unknown', 'No majority confirmed it in time. It may have been applied, or may still be: refresh before you repeat it.'],
  'read-timeout': ['No majority responded', 'Reads need confirmation from a majority, which did not arrive in time. Try again, or check Health for nodes that are down.'],
  'node-stopped': ['This node has stopped', 'Open the page of another node.'],
  'space-exceeded': ['The store is full', 'It exceeded its quota (NOSPACE alarm), so only reads and deletes work. Delete what you do not need, then clear the alarm.'],
  'disk-full': ['The leader’s disk is full', 'Nothing was written; reads still work. Free disk space, or transfer leadership to another node.'],
  'cluster-corrupt': ['The data may be corrupt', 'The CORRUPT alarm is raised: reads and writes fail until it is cleared.'],
  'permission-denied': ['Permission denied', 'Your roles do not allow this. The Users view lists your permissions.'],
  overloaded: ['Too busy', 'The node is overloaded. Nothing was changed; try again in a moment.'],
  'too-large': ['Too large', 'A value can be at most 1.5 MiB.'],
  'key-too-large': ['The key is too long', 'A key can be at most 65,535 bytes.'],
  compacted: ['This revision was compacted', 'Compaction has removed revisions this old.'],
  'future-revision': ['There is no such revision yet', 'Choose an earlier revision.'],
};

/** etcd's interface says the same with texts of its own, which its clients rely on. */
const etcdTexts: [part: string, problem: string][] = [
  ['permission denied', 'permission-denied'],
  ['no leader', 'no-leader'],
  ['leader changed', 'proposal-dropped'],
  ['request timed out', 'outcome-unknown'],
  ['server stopped', 'node-stopped'],
  ['database space exceeded', 'space-exceeded'],
  ['corrupt cluster', 'cluster-corrupt'],
  ['too many requests', 'overloaded'],
  ['request is too large', 'too-large'],
  ['has been compacted', 'compacted'],
  ['future revision', 'future-revision'],
];

/** The stable word for what a node refused, or "" when it has none that this page knows. */
export function problemOf(error: unknown): string {
  if (!(error instanceof Refusal)) return '';
  const type = error.problem.type;
  if (typeof type === 'string') return type.replace('urn:kvorum:problem:', '');
  return etcdTexts.find(([part]) => error.message.includes(part))?.[1] ?? '';
}

export function troubleOf(error: unknown, isWrite: boolean): Trouble {
  let problem = problemOf(error);
  if (problem === 'outcome-unknown' && !isWrite) problem = 'read-timeout';
  const known = problems[problem];
  if (known) return { title: known[0], text: isWrite ? known[1] : known[1].replace('Nothing was changed; t', 'T'), isUnknown: problem === 'outcome-unknown' };
  const text = error instanceof Error ? error.message : String(error);
  // A request that went out and was never answered is as open as one that timed out.
  if (error instanceof Refusal && error.isUnanswered) {
    return isWrite
      ? { title: 'No response', text: `${text} The write may have been applied: refresh before you repeat it.`, isUnknown: true }
      : { title: 'No response', text, isUnknown: false };
  }
  return { title: 'The request failed', text, isUnknown: false };
}
