import { useEffect, useState } from 'preact/hooks';
import type { Recording } from '../../recording/recording';
import { nearestTimed, timingsOf, waterfallOf, type Waterfall } from '../../recording/waterfall';
import { count } from '../../recording/words';
import { Button, Dialog } from '../../ui/parts';
import './waterfall.css';

export interface Followed {
  index: number;
  term: number;
  text?: string;
}

const refresh = 1000;

/** Where the time of one log entry went. */
export function FollowWrite({ entry, recording, members, onChange }: {
  entry: Followed; recording: Recording; members: readonly string[]; onChange: (entry: Followed | null) => void;
}) {
  const [timings, setTimings] = useState(() => timingsOf(recording));
  useEffect(() => {
    const timer = setInterval(() => setTimings(timingsOf(recording)), refresh);
    return () => clearInterval(timer);
  }, [recording]);
  const waterfall = waterfallOf(timings, entry.index, entry.term, members);
  const earlier = nearestTimed(timings.filter((one) => one.index < entry.index), entry.index);
  const later = nearestTimed(timings.filter((one) => one.index > entry.index), entry.index);
  return (
    <Dialog title={`Entry ${count(entry.index)}, term ${entry.term}`} onClose={() => onChange(null)}>
      {entry.text && <p class="soft"><bdi>{entry.text}</bdi></p>}
      {waterfall ? <Chart waterfall={waterfall} /> : (
        <p>
          This entry has no timings so far. Nodes time entries only while a dashboard is open, and only a sample under load. The leader
          reports up to two seconds after the commit, or not at all if it crashes first.
        </p>
      )}
      <div class="row">
        <Button icon="back" disabled={!earlier} onClick={() => onChange(earlier ?? null)}>Earlier timed entry</Button>
        <Button icon="forward" disabled={!later} onClick={() => onChange(later ?? null)}>Later timed entry</Button>
      </div>
    </Dialog>
  );
}

function Chart({ waterfall: { rows, from, to, summary } }: { waterfall: Waterfall }) {
  const share = (span: number) => `${(100 * span) / (to - from)}%`;
  return (
    <div class="waterfall">
      <p><strong>{summary}</strong></p>
      <ol class="plain" aria-label="Stages">
        {rows.map((row) => (
          <li key={row.label} class={row.isCritical ? 'critical' : ''}>
            <span>{row.label}</span>
            <span class="track" aria-hidden="true">
              {row.bars.map((bar, index) => <i key={index} class={bar.kind} style={{ left: share(bar.from - from), width: share(bar.to - bar.from) }} />)}
            </span>
            <span class="small">{row.text}</span>
          </li>
        ))}
      </ol>
      <p class="small soft legend-bars">
        <span><i class="network" /> network and queues</span><span><i class="disk" /> disk</span>
        <span><i class="wait" /> waiting</span><span><i class="apply" /> apply and respond</span>
      </p>
      <p class="small soft">
        Each duration is measured on one node’s clock. The two directions of a round trip are drawn as equal. The client’s own network
        time is not included.
      </p>
    </div>
  );
}
