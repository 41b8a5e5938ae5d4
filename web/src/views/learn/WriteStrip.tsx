import type { Recording } from '../../recording/recording';
import { fateOf } from '../lab/tally';
import { responsesIn } from './scenes';

/** The recorded test writer's writes up to a moment, one line each. */
export function WriteStrip({ recording, from, to, now }: { recording: Recording; from: number; to: number; now: number }) {
  const writes = responsesIn(recording.between(from, now), 'writer').map((write) => ({ ...write, fate: fateOf(write.status, write.outcome) }));
  const span = to - from;
  const counts = (['written', 'refused', 'unknown'] as const).map((fate) => `${writes.filter((write) => write.fate === fate).length} ${fate}`);
  return (
    <section class="panel write-strip" aria-label="Test writer">
      <h2>Test writer</h2>
      <svg aria-hidden="true">
        {writes.map((write) => <rect key={write.sent} class={write.fate} x={`${(100 * (write.sent + write.ms - from)) / span}%`} width="2" height="100%" />)}
      </svg>
      <span class="small soft">{counts.join(' · ')}</span>
    </section>
  );
}
