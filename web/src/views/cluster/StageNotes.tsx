import { useEffect, useState } from 'preact/hooks';
import { isHeardByOthers, isRunning, type ClusterState } from '../../recording/cluster';
import { count, dayAndTime, duration } from '../../recording/words';
import { connection } from '../../stream';
import { Terms } from '../../ui/Terms';
import type { LivePlayer } from './player';

/**
 * The cluster in one line.
 * @param calm says how much is committed: words that change ten times a second cannot be read.
 */
export function StageTitle({ state, calm = state }: { state: ClusterState; calm?: ClusterState }) {
  const leader = state.leader;
  const committed = calm.committed ?? state.committed;
  const nodes = state.present;
  const running = nodes.filter((node) => isRunning(node, state.t) || isHeardByOthers(node, state.t)).length;
  // Only a seeded bug gives a term several leaders.
  const leaders = nodes.filter((node) => node.up && node.role === 'leader' && node.term === leader?.term).map((node) => node.name);
  if (nodes.length === 0) return <p class="stage-title"><b>No node has reported its state yet</b></p>;
  return (
    <p class="stage-title">
      {leader ? <>{leaders.length > 1 ? <><b>{leaders.join(' and ')}</b> lead</> : <><b>{leader.name}</b> leads</>} in <Terms text="term" /> {leader.term}</> : <b>No leader</b>}
      <span class="faint"> · {running} of {nodes.length} nodes up{leader && committed !== null && ` · ${count(committed)} ${committed === 1 ? 'entry' : 'entries'} committed`}</span>
    </p>
  );
}

/** The same of the cluster as it is now: while this page hears nothing of it, nobody knows who leads. */
export function LiveTitle(props: { state: ClusterState; calm?: ClusterState }) {
  const now = connection.value;
  // After a failover, the state is still that of the lost connection for a moment.
  const { present } = props.state;
  if (now.is !== 'lost' && (present.length === 0 || present.some((node) => node.up))) return <StageTitle {...props} />;
  return (
    <p class="stage-title">
      <b>No contact with the cluster</b>{now.is === 'lost' && <span class="faint"> since {dayAndTime(now.since)}</span>}
    </p>
  );
}

/** Why the picture is slow just now. */
export function SlowNote({ player }: { player: LivePlayer }) {
  const [text, setText] = useState('');
  useEffect(() => {
    const timer = setInterval(() => {
      const { slow, pace } = player;
      setText(slow ? `${Math.round(1 / pace)} times slower: this vote takes ${duration(slow[1] - slow[0])}` : '');
    }, 100);
    return () => clearInterval(timer);
  }, [player]);
  return text ? <p class="stage-slow" role="status">{text}</p> : null;
}
