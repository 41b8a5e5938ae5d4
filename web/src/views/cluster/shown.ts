import { useEffect, useState } from 'preact/hooks';
import { cluster, recent } from '../../live';
import type { ClusterState } from '../../recording/cluster';
import type { LivePlayer } from './player';

const refresh = 100;

/** The cluster at the player's time; who is reached and what is broken is told at once. */
export function useShown(player: LivePlayer): ClusterState {
  const [shown, setShown] = useState(() => cluster.peek());
  useEffect(() => {
    let last: ClusterState | null = null;
    let lastNow: ClusterState | null = null;
    const timer = setInterval(() => {
      const now = cluster.peek();
      const then = recent.length > 0 ? recent.stateAt(player.shown) : now;
      if (then === last && now === lastNow) return;
      [last, lastNow] = [then, now];
      const state = then.copy();
      state.t = now.t;
      state.faults = now.faults;
      for (const [name, node] of now.nodes) {
        const old = state.nodes.get(name);
        const known = old?.told == null ? node : old;
        const { up, seen, why, lostAt, isUnknown } = node;
        if (known.up !== up || known.seen !== seen || isUnknown) state.nodes.set(name, { ...known, up, seen, why, lostAt, isUnknown });
        else if (known !== old) state.nodes.set(name, known);
      }
      setShown(state);
    }, refresh);
    return () => clearInterval(timer);
  }, [player]);
  return shown;
}

/** While writes rush by, a table that changes twice a second can be read; otherwise it is as fast as the picture. */
export function useCalm(state: ClusterState): ClusterState {
  const [held, setHeld] = useState({ state, at: 0 });
  const [newest, shown] = [lastIndex(state), lastIndex(held.state)];
  const now = performance.now();
  const isRushing = newest - shown > 4 && now - held.at < 500;
  useEffect(() => { if (!isRushing && held.state !== state) setHeld({ state, at: now }); });
  return isRushing ? held.state : state;
}

function lastIndex(state: ClusterState): number {
  let last = 0;
  for (const node of state.nodes.values()) last = Math.max(last, node.last);
  return last;
}
