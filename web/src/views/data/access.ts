import { identity, isAdmin } from '../../auth/session';
import { askJson } from '../../node';
import { useLoaded } from '../../ui/reader';
import { fromBase64, type Key } from './bytes';

/** Each role takes a request. A user with more is offered every write, and the node decides. */
const rolesMax = 32;

/** As in etcd: an empty end means a single key, and a zero byte no upper bound. */
export interface KeyRange {
  key: Key;
  end: Key;
}

const allKeys: KeyRange[] = [{ key: '', end: '\0' }];

/** The keys that the user may write, which decide what the view offers. Null while they load; all keys if that fails. */
export function useWritableRanges(): KeyRange[] | null {
  const user = isAdmin.value ? null : identity.value?.user;
  // The identity is refreshed periodically, which picks up changed roles.
  const { found, problem } = useLoaded(async (signal) => user ? readRanges(user, signal) : allKeys, [user], identity.value);
  return !user || problem ? allKeys : found ?? null;
}

export function covers(ranges: readonly KeyRange[], name: Key): boolean {
  return ranges.some(({ key, end }) => end === '' ? name === key : name >= key && (end === '\0' || name < end));
}

async function readRanges(name: string, signal: AbortSignal): Promise<KeyRange[]> {
  const call = <T>(method: string, body: object) => askJson<T>(`v3/auth/${method}`, { method: 'POST', body, signal });
  const { roles = [] } = await call<{ roles?: string[] }>('user/get', { name });
  if (roles.length > rolesMax) return allKeys;
  const found = await Promise.all(roles.map((role) => call<{ perm?: { permType?: string; key?: string; range_end?: string }[] }>('role/get', { role })));
  return found.flatMap((role) => role.perm ?? []).filter((one) => one.permType?.includes('WRITE'))
    .map((one) => ({ key: fromBase64(one.key ?? ''), end: fromBase64(one.range_end ?? '') }));
}
