import { signal } from '@preact/signals';

// All paths are relative to a node's root, so that the page also works behind a prefix.

// The built script also runs as a classic one (`kvorum lab export`), which has no `import.meta`.
const script = import.meta.env.DEV ? import.meta.url : (document.querySelector('script[src$="app.js"]') as HTMLScriptElement).src;

/** The node that served this page. */
export const homeUrl = (import.meta.env.DEV ? new URL('/', globalThis.location?.href ?? script) : new URL('../', script)).href;

/** The node that the page uses: another member after a failover. */
export const rootUrl = signal(homeUrl);

/** Say `nodeUrl('lab/status')`. */
export function nodeUrl(path: string, root = rootUrl.peek()): string {
  return new URL(path, root).href;
}

/** Discards everything in memory and loads the same view from the node in use. */
export function reload(): void {
  if (rootUrl.peek() === homeUrl) location.reload();
  else location.replace(rootUrl.peek() + location.hash);
}

/** What a node refused, in its words. */
export class Refusal extends Error {
  constructor(message: string, readonly status: number, readonly problem: Readonly<Record<string, unknown>> = {}) {
    super(message);
  }

  /** Whether the node's response is missing, so that a write may have been applied. A proxy then sends an error of its own. */
  get isUnanswered(): boolean {
    return this.status === 0 || ([502, 503, 504].includes(this.status) && !('type' in this.problem || 'code' in this.problem));
  }
}

export interface Request {
  method?: string;
  headers?: Record<string, string>;
  /** An object is sent as JSON, anything else as it is. */
  body?: unknown;
  /** Milliseconds; Infinity for a stream. */
  timeout?: number;
  signal?: AbortSignal;
  /** The URL of another node than the one in use, for `askAs`. */
  root?: string;
  /** Lets the request outlive the page. */
  keepalive?: boolean;
}

export interface Credentials {
  /** The value of the Authorization header. */
  header(): string | null;
  /** Called with a header that the node rejected. True if there is a new one to try. */
  renew(rejected: string | null): Promise<boolean>;
  /** Whether a client certificate or a proxy names the user, so that the page has no credentials of its own. */
  isImplicit(): boolean;
}

let credentials: Credentials | null = null;

export function setCredentials(source: Credentials): void {
  credentials = source;
}

export function hasImplicitUser(): boolean {
  return credentials?.isImplicit() ?? false;
}

export function hasStatus(error: unknown, ...statuses: number[]): boolean {
  return error instanceof Refusal && statuses.includes(error.status);
}

/** Asks this node. Throws a Refusal that can be shown as it stands, also when nobody answers. */
export async function ask(path: string, request: Request = {}): Promise<Response> {
  const header = credentials?.header() ?? null;
  try {
    return await askAs(header, path, request);
  } catch (error) {
    // An unauthenticated request had no effect, so it is safe to repeat.
    if (!hasStatus(error, 401) || !credentials || !await credentials.renew(header)) throw error;
    return askAs(credentials.header(), path, request);
  }
}

/** One attempt with the given Authorization header. */
export async function askAs(authorization: string | null, path: string, request: Request = {}): Promise<Response> {
  const { method = 'GET', body, timeout = 10_000, signal } = request;
  const headers = { ...request.headers, ...(authorization && { Authorization: authorization }) };
  const isRaw = body === undefined || typeof body === 'string' || body instanceof Blob || body instanceof ArrayBuffer
    || ArrayBuffer.isView(body);
  const limit = timeout === Infinity ? new AbortController().signal : AbortSignal.timeout(timeout);
  let response: Response;
  try {
    response = await fetch(nodeUrl(targetOf(path), request.root), {
      method,
      headers: isRaw ? headers : { 'Content-Type': 'application/json', ...headers },
      body: isRaw ? (body as BodyInit | undefined) : JSON.stringify(body),
      signal: signal ? AbortSignal.any([signal, limit]) : limit,
      keepalive: request.keepalive,
      cache: 'no-store',
    });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new Refusal(
      limit.aborted ? `The node did not respond within ${timeout / 1000} s.` : 'The node is not responding.', 0);
  }
  if (response.ok) return response;
  throw await refusalOf(response);
}

function targetOf(path: string): string {
  if (!path.startsWith('v3/')) return path;
  // Under /v3/ itself, a client certificate names no user.
  const prefix = hasImplicitUser() && homeUrl.startsWith('https:') ? 'dashboard/' : '';
  // With this query, a node whose gateway is disabled still serves the dashboard.
  return `${prefix}${path}?kvorum`;
}

export async function askJson<T>(path: string, request: Request = {}): Promise<T> {
  const response = await ask(path, request);
  try {
    return await response.json() as T;
  } catch (error) {
    if (request.signal?.aborted) throw error;
    throw new Refusal('The node’s response was incomplete.', 0);
  }
}

async function refusalOf(response: Response): Promise<Refusal> {
  const text = (await response.text().catch(() => '')).slice(0, 2000);
  try {
    const problem = JSON.parse(text) as Record<string, unknown>;
    const words = problem.detail ?? problem.message ?? problem.title ?? problem.error;
    if (typeof words === 'string') return new Refusal(words, response.status, problem);
  } catch {
    // Not JSON: say it with the text.
  }
  if (response.headers.get('Content-Type')?.startsWith('text/html')) return new Refusal(`A proxy responded with status ${response.status}.`, response.status);
  return new Refusal(text.trim() || `The node responded with status ${response.status}.`, response.status);
}
