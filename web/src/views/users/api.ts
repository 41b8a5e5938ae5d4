import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { refreshIdentity } from '../../auth/session';
import { askJson } from '../../node';
import type { Permission } from './permission';

interface AuthResponse {
  users?: string[];
  roles?: string[];
  perm?: Permission[];
}

const changes = signal(0);

/** Calls a method of etcd's Auth service, then reloads what is shown: a call that timed out may have been applied. */
export async function change(method: string, body: object): Promise<void> {
  try {
    await askJson(`v3/auth/${method}`, { method: 'POST', body });
  } finally {
    await refreshIdentity();
    refresh();
  }
}

export function refresh(): void {
  changes.value++;
}

/** The response of a method that only reads; neither field is set while it loads. */
export function useAuthQuery(method: string, body: object = {}): { found?: AuthResponse; problem?: string } {
  const [result, setResult] = useState({});
  useEffect(() => {
    const stop = new AbortController();
    askJson<AuthResponse>(`v3/auth/${method}`, { method: 'POST', body, signal: stop.signal }).then(
      (found) => setResult({ found }),
      (error: Error) => { if (!stop.signal.aborted) setResult({ problem: error.message }); });
    return () => stop.abort();
  }, [method, JSON.stringify(body), changes.value]);
  return result;
}
