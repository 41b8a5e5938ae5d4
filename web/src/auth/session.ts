import { batch, computed, signal } from '@preact/signals';
import { failOver } from '../failover';
import { askAs, hasStatus, nodeUrl, Refusal, reload, rootUrl, setCredentials } from '../node';
import { declineQuestion } from '../ui/confirm';
import { discardUnsaved, hasUnsaved } from '../ui/unsaved';

// There are no cookies, so a browser never attaches credentials to another site's requests. The token is kept for the
// tab; the password stays in memory, to renew the token and to authenticate when no quorum can issue one.

/** The response of `GET /v1/auth`. */
export interface Identity {
  enabled: boolean;
  user: string | null;
  root: boolean;
}

interface Login {
  name: string;
  password: string;
}

const anonymous: Identity = { enabled: true, user: null, root: false };
const storageKey = `kvorum.token ${nodeUrl('')}`;
const retryPause = 1000;
/** Keeps the token in use and picks up changed roles. */
const refreshInterval = 30_000;
const quorumTimeout = 3000;

/** Null until the node has responded. */
export const identity = signal<Identity | null>(null);
/** Why the identity is unknown, or why the login form is shown again. */
export const sessionNotice = signal('');
/** The session has ended while input was unsaved. The views stay, covered by the login form, and `identity` is their user. */
export const isSuspended = signal(false);
export const isAdmitted = computed(() => !isSuspended.value && identity.value !== null && (!identity.value.enabled || identity.value.user !== null));
export const isAdmin = computed(() => identity.value !== null && (!identity.value.enabled || identity.value.root));
/** False for a user who is identified by a client certificate. */
export const canLogOut = computed(() => header.value !== null);

const header = signal<string | null>(null);
let login: Login | null = null;
let renewal: Promise<boolean> | null = null;
/** Whose data the page holds: null with authentication off, undefined before any was loaded. */
let dataOwner: string | null | undefined;

export function startSession(): void {
  try {
    header.value = sessionStorage.getItem(storageKey);
  } catch {
    // Storage is disabled.
  }
  setCredentials({ header: () => header.peek(), renew, isImplicit: () => header.peek() === null && Boolean(identity.peek()?.user) });
  // A login that waits for a dead node must not hold up the one at its successor.
  rootUrl.subscribe(() => { renewal = null; });
  void poll();
}

async function poll(): Promise<void> {
  if (!identity.peek() || !document.hidden) await refreshIdentity();
  setTimeout(() => void poll(), identity.peek() ? refreshInterval : retryPause);
}

export async function refreshIdentity(): Promise<void> {
  const used = header.peek();
  try {
    const found = await identify(used);
    if (used !== header.peek()) return;
    if (!found.enabled) forget();
    if (found.enabled && found.user === null) await renew(used);
    else admit(found);
  } catch (error) {
    if (!identity.peek()) sessionNotice.value = (error as Error).message;
  }
}

export async function logIn(name: string, password: string): Promise<void> {
  // No stream is open while the form is shown, so nothing has noticed if the node has died.
  await failOver();
  const granted = await authenticate({ name, password });
  login = { name, password };
  keep(granted.header);
  admit(granted.identity);
}

export async function logOut(): Promise<void> {
  const used = header.peek();
  discardUnsaved();
  forget();
  sessionNotice.value = 'Logging out…';
  identity.value = null;
  try {
    if (isToken(used)) await askAs(used, 'v1/auth/logout', { method: 'POST', timeout: quorumTimeout });
  } catch (error) {
    if (!hasStatus(error, 401)) {
      sessionNotice.value = 'You are logged out here, but the cluster did not confirm it. The token may stay valid until it expires.';
      identity.value = anonymous;
      return;
    }
  }
  reload();
}

/** Null if the node cannot tell: authentication is off, the request fails, or Basic authentication cannot carry the name. */
export async function isPasswordOf(name: string, password: string): Promise<boolean | null> {
  if (name.includes(':')) return null;
  return identify(basicHeader({ name, password })).then((found) => found.enabled ? found.user === name : null, () => null);
}

async function identify(authorization: string | null): Promise<Identity> {
  try {
    return await (await askAs(authorization, 'v1/auth')).json() as Identity;
  } catch (error) {
    if (hasStatus(error, 401)) return anonymous;
    // During an upgrade, a load balancer may pick a node whose version has no authentication.
    if (hasStatus(error, 404)) return { ...anonymous, enabled: false };
    throw error;
  }
}

async function authenticate(given: Login): Promise<{ header: string; identity: Identity }> {
  let granted: string;
  try {
    const response = await askAs(null, 'v1/auth/login', { method: 'POST', body: given, timeout: quorumTimeout });
    granted = `Bearer ${(await response.json() as { token: string }).token}`;
  } catch (error) {
    if (!hasStatus(error, 0, 503, 504)) throw error;
    granted = basicHeader(given);
  }
  const found = await identify(granted);
  if (found.enabled && found.user === null) throw new Refusal('Incorrect user name or password.', 401);
  return { header: granted, identity: found };
}

function basicHeader({ name, password }: Login): string {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`)))}`;
}

/** Requests that are rejected together share one login. */
async function renew(rejected: string | null): Promise<boolean> {
  if (rejected !== header.peek()) return header.peek() !== null;
  return renewal ??= logInAgain().finally(() => { renewal = null; });
}

async function logInAgain(): Promise<boolean> {
  const used = login;
  try {
    if (used) {
      const granted = await authenticate(used);
      if (login !== used) return false;
      keep(granted.header);
      return true;
    }
  } catch (error) {
    if (login !== used || !hasStatus(error, 401)) return false;
  }
  if (identity.peek() !== anonymous && !isSuspended.peek()) end(header.peek() ? 'Your session has ended. Log in again.' : '');
  return false;
}

function admit(found: Identity): void {
  // Events and drafts in memory may name keys that the next user cannot read.
  if (dataOwner !== undefined && found.enabled && !found.root && found.user !== dataOwner) {
    discardUnsaved();
    return reload();
  }
  dataOwner = found.user;
  batch(() => {
    identity.value = found;
    isSuspended.value = false;
  });
}

function end(notice: string): void {
  forget();
  declineQuestion();
  sessionNotice.value = notice;
  if (hasUnsaved()) isSuspended.value = true;
  else identity.value = anonymous;
}

function forget(): void {
  login = null;
  keep(null);
}

function isToken(value: string | null): value is string {
  return value?.startsWith('Bearer ') ?? false;
}

function keep(value: string | null): void {
  header.value = value;
  try {
    if (isToken(value)) sessionStorage.setItem(storageKey, value);
    else sessionStorage.removeItem(storageKey);
  } catch {
    // Storage is disabled: a reload asks for the password again.
  }
}
