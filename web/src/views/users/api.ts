import { signal } from '@preact/signals';
import { canLogOut, identity, isPasswordOf, logIn, refreshIdentity } from '../../auth/session';
import { askJson } from '../../node';
import { useLoaded } from '../../ui/reader';
import type { Permission } from './permission';
import { wordsOf } from './rules';

interface AuthResponse {
  users?: string[];
  roles?: string[];
  perm?: Permission[];
}

const changes = signal(0);

/** Calls a method of etcd's Auth service. Throws an error whose message can be shown. */
async function call(method: string, body: object, isWrite: boolean, stop?: AbortSignal): Promise<AuthResponse> {
  try {
    return await askJson(`v3/auth/${method}`, { method: 'POST', body, signal: stop });
  } catch (cause) {
    throw new Error(wordsOf(cause, isWrite), { cause });
  }
}

export function query(method: string, body: object, stop?: AbortSignal): Promise<AuthResponse> {
  return call(method, body, false, stop);
}

/** Makes a change, then reloads what is shown: a call that timed out may have been applied. */
export async function change(method: string, body: object, afterwards?: () => Promise<void>): Promise<void> {
  try {
    await call(method, body, true);
    await afterwards?.();
  } finally {
    await refreshIdentity();
    refresh();
  }
}

/** A new password ends the user's sessions, so the page logs in again if it is its own. If that fails, the login form appears. */
export function changePassword(name: string, password: string): Promise<void> {
  const isOwn = canLogOut.peek() && name === identity.peek()?.user;
  return change('user/changepw', { name, password }, async () => {
    if (isOwn) await logIn(name, password).catch(() => {});
    // As in etcd, the call also succeeds for a user who was created without a password, and sets none.
    else if (await isPasswordOf(name, password) === false) {
      throw new Error('The node does not accept the new password. A user who was created without a password cannot get one.');
    }
  });
}

export function refresh(): void {
  changes.value++;
}

/** The response of a method that only reads; neither field is set while it loads. */
export function useAuthQuery(method: string, body: object = {}): { found?: AuthResponse; problem?: string } {
  return useLoaded((stop) => query(method, body, stop), [method, JSON.stringify(body)], changes.value);
}
