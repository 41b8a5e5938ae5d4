import { story } from '../../live';
import type { ClusterState } from '../../recording/cluster';
import { outagesOf } from '../../recording/outage';
import { dayAndTime } from '../../recording/words';
import { connection } from '../../stream';

/** For someone who arrives late: when each unreachable node failed, whether it led, and who took over. */
export function Outages({ state }: { state: ClusterState }) {
  const outages = connection.value.is === 'open' ? outagesOf(state, story) : [];
  if (outages.length === 0) return null;
  return (
    <p class="outages soft">
      {outages.map(({ node, seen, led, election }) => (
        <span key={node}>
          <b>{node}</b> was last seen at <When t={seen} />{led && `, as the leader of term ${led}`}.{' '}
          {election && <><b>{election.node}</b> won the election of term {election.term} at <When t={election.t} />. </>}
        </span>
      ))}
    </p>
  );
}

function When({ t }: { t: number }) {
  return <time dateTime={new Date(t).toISOString()}>{dayAndTime(t)}</time>;
}
