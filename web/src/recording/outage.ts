import { isHeardByOthers, type ClusterState } from './cluster';
import type { RecordedEvent } from './format';
import { detectionMax } from './words';

export interface Outage {
  node: string;
  seen: number;
  /** The term that it led when it failed. */
  led?: number;
  /** The election that replaced it. */
  election?: { node: string; term: number; t: number };
}

/** When each unreachable node failed and what followed, the oldest first. `events` are in the order of time. */
export function outagesOf(state: ClusterState, events: Iterable<RecordedEvent>): Outage[] {
  return state.present
    .flatMap((node) => node.up || node.isUnknown || node.seen === null || isHeardByOthers(node, state.t) ? [] : outageOf(node.name, node.seen, events))
    .sort((a, b) => a.seen - b.seen);
}

function outageOf(node: string, seen: number, events: Iterable<RecordedEvent>): Outage {
  const notes = [...events].filter((event) => event.k === 'note').filter((note) => note.t > seen - detectionMax);
  const led = notes.filter((note) => note.peer === node && (note.led || note.event === 'contact-regained')).at(-1)?.led;
  if (!led) return { node, seen };
  const elections = notes.flatMap(({ n, t, text }) => {
    // A winner that has restarted since is known only from its followers.
    const match = /^(?:follows (.+), which )?leads term (\d+)$/.exec(text);
    return match ? { node: match[1] ?? n, term: Number(match[2]), t } : [];
  });
  return { node, seen, led, election: elections.find(({ term }) => term > led) };
}
