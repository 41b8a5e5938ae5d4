/** A cell has two lines of about ten letters. Its title has the entry's full text. */
const shortWords: Record<string, string> = {
  'idle client sessions expired': 'sessions expired',
  'lease checkpoint': 'lease time',
  'users or roles changed': 'auth changed',
  'users and roles imported': 'auth imported',
};

/** What it does, above to what; or a few words over both lines. */
export function linesOf({ text, term }: { text: string; term: number }): [string, string] {
  if (text.startsWith('new leader')) return ['start of', `term ${term}`];
  if (text.startsWith('membership')) return ['members', membersOf(text)];
  const [, operations] = /^transaction of (\d+)$/.exec(text) ?? [];
  if (operations) return ['txn', `${operations} ${operations === '1' ? 'op' : 'ops'}`];
  const [, revision] = /^compact history to (\d+)$/.exec(text) ?? [];
  if (revision) return ['compact to', revision];
  const [, tourKey, value] = /^put tour\/(.*?)=(.*)$/.exec(text) ?? [];
  if (value) return [`${tourKey} =`, value];
  const [, verb, key] = /^(?:conditional )?(put|append|delete)(?: to)? (.*)$/.exec(text) ?? [];
  if (!verb || key === undefined) return ['', shortWords[text] ?? text];
  // There is little room, and keys of a folder differ in what stands behind it.
  const name = key.lastIndexOf('/', key.length - 2) + 1;
  return [`${verb} ${key.slice(0, name)}`, key.slice(name)];
}

/** The text lists the nodes ("membership: n1, n2 and n3; learners n4"), or counts them if that is too long. */
function membersOf(text: string): string {
  if (text.includes('(joint)')) return 'joint';
  if (/; learners|, [1-9]\d* learners/.test(text)) return 'learner';
  const voters = /: (\d+) voters/.exec(text)?.[1] ?? text.split(/, | and /).length;
  return `${voters} ${voters === 1 ? 'voter' : 'voters'}`;
}
