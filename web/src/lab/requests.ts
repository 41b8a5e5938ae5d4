import { isAdmin } from '../auth/session';
import { info } from '../live';
import { ask, Refusal } from '../node';
import { headers } from './actions';
import { wire, type KeyRequest } from './wire';

export type { KeyRequest, Method } from './wire';

// A page may speak only with the node that served it. What is meant for another node goes through `lab/requests`, which
// hands on requests about keys, unchanged.

export interface Answer {
  request: KeyRequest;
  /** HTTP status; 0 when the node did not answer. */
  status: number;
  /** The value that was read; null when there is none. */
  value: string | null;
  /** Revision of the key space when it was read or written. */
  revision: number | null;
  /** What a refusal says, in the node's words, and what it says of the effect. */
  refusal: string;
  outcome: unknown;
  /** Milliseconds until the answer was here. */
  ms: number;
  /** When it was sent, as the browser's clock has it. */
  sent: number;
}

/** As `POST /lab/requests` tells it. */
interface Relayed {
  status: number;
  headers: Record<string, string>;
  body: string;
}

const answerMax = 15_000;

/** Those of the nodes that this page can send requests to: without a lab nobody hands them on. */
export function askable(names: readonly string[]): string[] {
  const served = info.value;
  return served?.lab && isAdmin.value ? [...names] : names.filter((name) => name === served?.node);
}

/** Sends a request about a key to a node. Never throws: a refusal is an answer, too. */
export async function send(request: KeyRequest, timeout = answerMax): Promise<Answer> {
  const sent = Date.now();
  const start = performance.now();
  const answer: Answer = { request, status: 0, value: null, revision: null, refusal: '', outcome: undefined, ms: 0, sent };
  try {
    const { status, headers: found, body } = await exchange(request, timeout);
    answer.status = status;
    answer.revision = found['x-kvorum-revision'] ? Number(found['x-kvorum-revision']) : null;
    if (status >= 200 && status < 300) answer.value = request.method.startsWith('get') ? body : null;
    else readProblem(answer, body);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    Object.assign(answer, { status: error.status, refusal: error.message, outcome: error.problem.outcome });
  }
  answer.ms = performance.now() - start;
  return answer;
}

function readProblem(answer: Answer, body: string): void {
  answer.refusal = body.trim() || `Status ${answer.status}.`;
  try {
    const problem = JSON.parse(body) as Record<string, unknown>;
    if (typeof problem.detail === 'string') answer.refusal = problem.detail;
    answer.outcome = problem.outcome;
  } catch {
    // Some refusals are plain text.
  }
}

async function exchange(request: KeyRequest, timeout: number): Promise<Relayed> {
  const { method, path, body, type } = wire(request);
  const own = info.peek()?.node;
  if (own !== undefined && request.node !== own) {
    try {
      const response = await ask('lab/requests', {
        method: 'POST', headers, timeout, body: { node: request.node, method, path, ...(body !== undefined && { body }) },
      });
      return await response.json() as Relayed;
    } catch (error) {
      // Not found says nothing about the key here: the node has no lab any more.
      if (!(error instanceof Refusal) || error.status !== 404) throw error;
      throw new Refusal(`${own} cannot relay requests: it runs without --lab.`, 0, { outcome: 'not-proposed' });
    }
  }
  try {
    const response = await ask(path.slice(1), { method, timeout, ...(body !== undefined && { body, headers: { 'Content-Type': type } }) });
    return { status: response.status, headers: Object.fromEntries(response.headers), body: await response.text() };
  } catch (error) {
    // Not found is an answer about the key.
    if (error instanceof Refusal && error.status === 404) return { status: 404, headers: {}, body: error.message };
    throw error;
  }
}
