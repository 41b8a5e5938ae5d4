import { Refusal } from '../../node';
import { troubleOf } from '../data/trouble';

const nameBytesMax = 255;
export const passwordBytesMax = 72;

const bytesIn = (text: string) => new TextEncoder().encode(text).length;

/** What is wrong with the name of a new user or role, or "". Nodes accept outer spaces, but nobody sees them. */
export function nameMistake(name: string): string {
  if (name.trim() === '') return 'Enter a name.';
  if (name.trim() !== name) return 'A name must not begin or end with a space.';
  if (/\p{Cc}/u.test(name)) return 'A name must not contain control characters.';
  return bytesIn(name) > nameBytesMax ? `A name can be at most ${nameBytesMax} bytes; this one has ${bytesIn(name)}.` : '';
}

export function passwordMistake(password: string, repeated: string): string {
  if (bytesIn(password) > passwordBytesMax) return `A password can be at most ${passwordBytesMax} bytes; this one has ${bytesIn(password)}.`;
  return password === repeated ? '' : 'The passwords do not match.';
}

/** etcd's API identifies its errors only by their text. */
const etcdTexts: Record<string, string> = {
  'etcdserver: user name already exists': 'A user with this name already exists.',
  'etcdserver: role name already exists': 'A role with this name already exists.',
  'etcdserver: user name not found': 'There is no such user.',
  'etcdserver: role name not found': 'There is no such role.',
  'etcdserver: role is not granted to the user': 'The user no longer has this role.',
  'etcdserver: permission is not granted to the role': 'The role no longer has this permission.',
  'etcdserver: invalid auth management':
    'Nothing was changed. While authentication is on, the user root and its role must stay. After an upgrade, finalize it first.',
};

export function wordsOf(error: unknown, isWrite: boolean): string {
  if (!(error instanceof Refusal)) return (error as Error).message;
  const { title, text } = troubleOf(error, isWrite);
  return etcdTexts[error.message] ?? `${title}. ${text.replace(/^(etcdserver|kvorum): ./, (start) => start.slice(-1).toUpperCase())}`;
}
