import { cluster } from '../../live';
import type { Finding } from '../../recording/format';
import { dayAndTime } from '../../recording/words';
import { connection } from '../../stream';
import { Icon } from '../../ui/icons';
import { verdictLevel } from '../../VerdictBar';

const order = { error: 0, warning: 1, advice: 2, ok: 3 } as const;
const words = { error: 'Error: ', warning: 'Warning: ', advice: 'Advice: ', ok: '' } as const;
const icons = { error: 'warning', warning: 'warning', advice: 'info', ok: 'check' } as const;

const levelOf = ({ level, advisory }: Finding) => level === 'warning' && advisory ? 'advice' : level;

/** What is wrong, and what to do, by the same rules as `kvorum doctor`. */
export function Findings() {
  const { checkedAt, changedAt, findings: all } = cluster.value;
  const isLost = connection.value.is === 'lost';
  const findings = all.filter((one) => one.level !== 'ok' || verdictLevel.value === 'ok').sort((a, b) => order[levelOf(a)] - order[levelOf(b)]);
  const note = isLost ? 'Health is unknown while no node responds.'
    : all.length === 0 || checkedAt < changedAt ? 'Checking the nodes…' : '';
  return (
    <section class={`findings${note ? ' stale' : ''}`} aria-label="What is wrong, and what to do" aria-live="polite">
      {note && <p class="finding none">{note}{all.length > 0 && ` The last check was at ${dayAndTime(checkedAt)}.`}</p>}
      {findings.map((finding) => <One key={`${finding.text}${finding.nodes?.join()}`} finding={finding} />)}
    </section>
  );
}

function One({ finding }: { finding: Finding }) {
  const { text, advice, nodes } = finding;
  const level = levelOf(finding);
  return (
    <div class={`finding ${level}`}>
      <Icon name={icons[level]} />
      <div>
        <p><span class="unseen">{words[level]}</span><strong>{text}</strong></p>
        {advice && <p class="soft">{advice}</p>}
      </div>
      {level !== 'ok' && nodes && nodes.length > 0 && !text.startsWith(nodes.join(', ')) && <span class="small soft where">{nodes.join(', ')}</span>}
    </div>
  );
}
