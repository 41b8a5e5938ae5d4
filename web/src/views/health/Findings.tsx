import { cluster } from '../../live';
import type { Finding } from '../../recording/format';
import { timeOfDay } from '../../recording/words';
import { connection } from '../../stream';
import { Icon } from '../../ui/icons';
import { verdictLevel } from '../../VerdictBar';

const order = { error: 0, warning: 1, ok: 2 } as const;
const words = { error: 'Error: ', warning: 'Warning: ', ok: '' } as const;

/** What is wrong, and what to do, by the same rules as `kvorum doctor`. */
export function Findings() {
  const { checkedAt, changedAt, findings: all } = cluster.value;
  const isLost = connection.value.is === 'lost';
  const findings = all.filter((one) => one.level !== 'ok' || verdictLevel.value === 'ok').sort((a, b) => order[a.level] - order[b.level]);
  const note = isLost ? 'Health is unknown while no node responds.'
    : all.length === 0 || checkedAt < changedAt ? 'Checking the nodes…' : '';
  return (
    <section class={`findings${note ? ' stale' : ''}`} aria-label="What is wrong, and what to do" aria-live="polite">
      {note && <p class="finding none">{note}{all.length > 0 && ` The last check was at ${timeOfDay(checkedAt)}.`}</p>}
      {findings.map((finding) => <One key={`${finding.text}${finding.nodes?.join()}`} finding={finding} />)}
    </section>
  );
}

function One({ finding }: { finding: Finding }) {
  const { level, text, advice, nodes } = finding;
  return (
    <div class={`finding ${level}`}>
      <Icon name={level === 'ok' ? 'check' : 'warning'} />
      <div>
        <p><span class="unseen">{words[level]}</span><strong>{text}</strong></p>
        {advice && <p class="soft">{advice}</p>}
      </div>
      {level !== 'ok' && nodes && nodes.length > 0 && !text.startsWith(nodes.join(', ')) && <span class="small soft where">{nodes.join(', ')}</span>}
    </div>
  );
}
