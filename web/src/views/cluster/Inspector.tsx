import type { ComponentChildren } from 'preact';
import { isAdmin } from '../../auth/session';
import { linkTo } from '../../clusters/Clusters';
import { clientUrlOf } from '../../failover';
import { useKeys } from '../../keys';
import { knowsCommit, type ClusterState, type NodeState } from '../../recording/cluster';
import type { MessageEvent } from '../../recording/format';
import { count, duration, purpose, roleWords } from '../../recording/words';
import { Badge, Button } from '../../ui/parts';
import { Terms } from '../../ui/Terms';
import { LinkActions, NodeActions, NodeFaults } from './Actions';
import { byName } from './layout';
import { wordsOf } from './NodeView';
import type { Selection } from './Stage';
import './inspector.css';

export interface InspectorProps {
  selection: NonNullable<Selection>;
  state: ClusterState;
  /** Nothing can be done to the past. */
  isPast?: boolean;
  clock: (t: number) => string;
  onClose: () => void;
  /** What else can be done. */
  children?: ComponentChildren;
}

/** The fields of a node or a message, and what can be done to it. */
export function Inspector({ selection, state, isPast = false, clock, onClose, children }: InspectorProps) {
  const canAct = isAdmin.value && !isPast;
  const node = 'node' in selection ? state.nodes.get(selection.node) : undefined;
  const title = 'node' in selection ? selection.node : selection.message.m;
  useKeys('Details', [{ key: 'Escape', text: 'Close the details', run: onClose }]);
  return (
    <section class="inspector" aria-label={title}>
      <header>
        <h2 class="cut">{title}</h2>
        {node && (node.told !== null || !node.up) && <Badge tone={node.role === 'leader' && node.up ? 'accent' : node.up || node.isUnknown ? undefined : 'bad'}>{node.up ? roleWords[node.role] : wordsOf(node, state)[0]}</Badge>}
        <span class="push" />
        <Button look="quiet" icon="close" label="Close (Esc)" onClick={onClose} />
      </header>
      <div class="inside" tabIndex={0} role="group" aria-label="Details">
        {'node' in selection
          ? node && <NodeFields node={node} state={state} clock={clock} isPast={isPast} />
          : <MessageFields message={selection.message} clock={clock} />}
        {canAct && node && <NodeFaults name={node.name} />}
        {children}
      </div>
      {canAct && ('node' in selection ? <NodeActions name={selection.node} /> : <LinkActions from={selection.message.from} to={selection.message.n} />)}
    </section>
  );
}

function Fields({ fields }: { fields: [string, ComponentChildren][] }) {
  return (
    <dl class="fields">
      {fields.map(([name, value]) => <div key={name}><dt><Terms text={name} /></dt><dd>{value}</dd></div>)}
    </dl>
  );
}

function NodeFields({ node, state, clock, isPast }: { node: NodeState; state: ClusterState; clock: (t: number) => string; isPast: boolean }) {
  const member = state.members.find((one) => one.name === node.name);
  const peers = Object.entries(node.peers ?? {}).sort(([a], [b]) => byName(a, b));
  if (node.told === null && node.up) return <p class="soft">No state of this node is recorded for this moment.</p>;
  const fields: [string, ComponentChildren][] = node.told === null ? [] : [
    ['Term', count(node.term)],
    ['Voted for', node.vote ?? 'nobody'],
    ['Leader', node.leader ?? 'unknown'],
    ['Committed', knowsCommit(node) ? count(node.commit) : 'unknown'],
    ['Applied', count(node.applied)],
    ['Log', node.last > node.start ? `${count(node.start + 1)} to ${count(node.last)}` : 'empty'],
  ];
  const last = node.log.at(-1);
  if (last?.[0] === node.last) fields.push(['Last entry', `of term ${count(last[1])}`]);
  const unconnected = state.members.map((one) => one.name).filter((name) => node.unconnected.includes(name)).sort(byName);
  if (unconnected.length > 0) fields.push(['No connection to', unconnected.join(', ')]);
  if (node.timeout > 0 && node.role !== 'leader') fields.push(['Election timeout', duration(node.timeout)]);
  if (member) fields.push(['Member', member.kind]);
  if (node.seen !== null && !node.up) fields.push(['Last seen', clock(node.seen)]);
  if (!node.up && node.why) fields.push(['Reason', node.why]);
  // The past may be a file of another cluster.
  const url = (!isPast && clientUrlOf(node.name)) || member?.url;
  if (url) fields.push(['Client address', <a key="url" href={linkTo(url)} rel="noreferrer">{url.replace(/^https?:\/\//, '')}</a>]);
  if (member?.peerUrl) fields.push(['Peer address', member.peerUrl.replace(/^https?:\/\//, '')]);
  return (
    <>
      <Fields fields={fields} />
      {peers.length > 0 && (
        <table class="table peers">
          <caption>Replication progress</caption>
          <thead><tr><th scope="col">Node</th><th scope="col" class="number"><Terms text="Match index" /></th><th scope="col" class="number"><Terms text="Next index" /></th><th scope="col">State</th></tr></thead>
          <tbody>
            {peers.map(([name, peer]) => (
              <tr key={name}><td>{name}</td><td class="number">{count(peer.match)}</td><td class="number">{count(peer.next)}</td><td>{peer.state}</td></tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}

const hidden = new Set(['t', 'n', 'i', 'k', 'from', 'm', 'term', 'skipped']);
const fieldNames: Record<string, string> = {
  previous: 'Previous entry', last: 'Last entry', preVote: 'Pre-vote', readRound: 'Read round', commit: 'Committed', match: 'Match index',
};

function MessageFields({ message, clock }: { message: MessageEvent; clock: (t: number) => string }) {
  const fields: [string, ComponentChildren][] = [
    ['From', message.from], ['To', message.n], ['Arrived', clock(message.t)], ['Term', message.term ?? '–'],
  ];
  for (const [name, value] of Object.entries(message)) {
    if (!hidden.has(name)) fields.push([fieldNames[name] ?? name.charAt(0).toUpperCase() + name.slice(1), fieldText(name, value)]);
  }
  return (
    <>
      <p class="soft">{message.from} → {message.n}: {purpose(message)}.</p>
      <Fields fields={fields} />
      {message.skipped ? <p class="small faint">{count(message.skipped)} messages before it are not in the recording.</p> : null}
    </>
  );
}

function fieldText(name: string, value: unknown): string {
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (typeof value === 'number') return count(value);
  if (Array.isArray(value) && value.length === 2 && (name === 'previous' || name === 'last')) return `${value[0]} of term ${value[1]}`;
  return typeof value === 'string' ? value : JSON.stringify(value);
}
