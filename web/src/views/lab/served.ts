import type { Answer } from '../../lab/requests';
import type { ClusterState } from '../../recording/cluster';
import { shortened } from '../../recording/format';
import { count } from '../../recording/words';
import { fateOf, type Fate } from './tally';

export interface Served {
  fate: Fate | 'read' | 'missing';
  /** What happened: "colour is now teal". */
  text: string;
  /** Who did what for it: "n3 handed it on to the leader, n1." */
  how: string;
}

/** An answer in words, and the way it took through the cluster as it was then. */
export function served(answer: Answer, state: ClusterState): Served {
  const { request, status } = answer;
  const isRead = request.method.startsWith('get');
  const [key, value] = [request.key, (isRead ? answer.value : request.value) ?? ''].map((text) => shortened(text, 200));
  if (status === 404 && isRead) return { fate: 'missing', text: `${key} does not exist`, how: way(answer, state) };
  if (status >= 200 && status < 300) {
    const text = isRead ? `${key} is ${value || 'empty'}`
      : request.method === 'append' ? `${value} is appended to ${key}` : `${key} is now ${value || 'empty'}`;
    return { fate: isRead ? 'read' : 'written', text, how: way(answer, state) };
  }
  const fate = isRead ? 'refused' : fateOf(status, answer.outcome);
  return {
    fate,
    text: answer.refusal,
    how: isRead ? 'Nothing was read: the node refuses to return a value that may be stale.'
      : fate === 'refused' ? 'The write had no effect and is safe to retry.' : 'The write may or may not take effect. Read the key to find out.',
  };
}

function way(answer: Answer, state: ClusterState): string {
  const { node, method } = answer.request;
  const leader = state.leader?.name;
  const majority = Math.floor(state.members.filter((member) => member.kind === 'voter').length / 2) + 1;
  const at = answer.revision === null ? '' : `, at revision ${count(answer.revision)}`;
  if (method === 'get-local') return `${node} read its own copy${at}, which may be stale.`;
  if (!leader) return `${node} responded${at}.`;
  if (method === 'get') {
    return node === leader ? `${node} confirmed its leadership with a majority, then read its copy${at}.`
      : `${node} got the commit index from the leader, ${leader}, then read its own copy${at}.`;
  }
  return node === leader ? `${node} is the leader: it responded once ${majority} nodes had it on disk${at}.`
    : `${node} forwarded it to the leader, ${leader}, which committed it once ${majority} nodes had it on disk${at}.`;
}
