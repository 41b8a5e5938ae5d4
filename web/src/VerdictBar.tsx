import { computed } from '@preact/signals';
import { linkTo } from './clusters/Clusters';
import { cluster, info } from './live';
import { homeUrl, rootUrl } from './node';
import { verdictOf, type Verdict } from './recording/verdict';
import { dayAndTime } from './recording/words';
import { href, route } from './route';
import { connection } from './stream';
import { Icon } from './ui/icons';
import { byName } from './views/cluster/layout';

const verdict = computed((): Verdict => {
  const now = connection.value;
  if (now.is === 'open') return verdictOf(cluster.value);
  if (now.is !== 'lost') return { level: 'unknown', text: 'Connecting to the cluster' };
  return { level: 'unknown', text: `Disconnected from ${info.value?.node ?? 'the node'} since ${dayAndTime(now.since)}: the cluster's state is unknown` };
});

// The verdict is a new object ten times a second; these change only when it reads differently.
export const verdictLevel = computed(() => verdict.value.level);
const verdictText = computed(() => verdict.value.text);
const detailsText = computed(() => {
  const tips = cluster.value.findings.filter((finding) => finding.level === 'warning' && finding.advisory).length;
  return tips === 0 ? 'Details' : tips === 1 ? '1 suggestion' : `${tips} suggestions`;
});

const icons = { ok: 'check', warning: 'warning', error: 'warning', unknown: 'clock' } as const;

/** The first line of every view. */
export function VerdictBar() {
  const level = verdictLevel.value;
  const { view, rest } = route.value;
  const isLost = connection.value.is === 'lost';
  const mayShowPast = view === 'time' || (view === 'lab' && rest[0] === 'tour');
  const others = info.value?.nodes.filter((node) => node.name !== info.value?.node && node.url).sort((a, b) => byName(a.name, b.name)) ?? [];
  return (
    <div class={`verdict ${level}`} role="status">
      <Icon name={icons[level]} />
      <strong title={verdictText.value}>{view === 'learn' ? 'Your cluster · ' : mayShowPast && 'Live · '}{verdictText.value}</strong>
      {isLost ? others.map((node) => <a key={node.name} href={linkTo(node.url)}>Try {node.name}</a>)
        : view !== 'health' && <a href={href('health')}>{level === 'error' || level === 'warning' ? 'What to do' : detailsText.value}</a>}
      {!isLost && rootUrl.value !== homeUrl && (
        <a class="push" href={rootUrl.value + href(view, ...rest)} title="The node that served this page stopped responding. Use this link instead of reloading.">
          Connected through {info.value?.node}
        </a>
      )}
    </div>
  );
}
