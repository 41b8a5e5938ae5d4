import type { ComponentChildren } from 'preact';
import { isAdmin } from '../../auth/session';
import { linkTo } from '../../clusters/Clusters';
import { clientUrlOf } from '../../failover';
import type { NodeAction } from '../../lab/actions';
import { info } from '../../live';
import { knowsCommit, type ClusterState, type NodeState } from '../../recording/cluster';
import type { MessageEvent } from '../../recording/format';
import { linkTroubles, nodeFaults } from '../../recording/faults';
import { count, duration, purpose, roleWords } from '../../recording/words';
import { Badge, Button } from '../../ui/parts';
import { Terms } from '../../ui/Terms';
import { say } from '../../ui/toast';
import { busy, doEnd, doFault, doHandOver, doNode, doRemove } from '../lab/deeds';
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
  const canAct = isAdmin.value && !isPast && info.value?.lab === true;
  const node = 'node' in selection ? state.nodes.get(selection.node) : undefined;
  const title = 'node' in selection ? selection.node : selection.message.m;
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
        {!isPast && isAdmin.value && node?.up && node.role === 'leader' && state.members.filter((one) => one.kind === 'voter').length > 1 && (
          <div class="actions">
            <Button disabled={busy.value !== ''} onClick={() => void run(`${node.name} transferred its leadership`, doHandOver(node.name))}>Transfer leadership</Button>
          </div>
        )}
        {canAct && ('node' in selection
          ? node && <NodeActions node={node} state={state} />
          : <LinkActions from={selection.message.from} to={selection.message.n} state={state} message={selection.message.m} />)}
        {children}
      </div>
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

/** One at a time; it can be undone in the Lab, and refusals are said there. */
async function run(text: string, deed: Promise<boolean>): Promise<void> {
  if (await deed) say(text);
}

const actions: { action: NodeAction; text: string; said: string; isFor: (node: NodeState, isPaused: boolean) => boolean }[] = [
  { action: 'campaign', text: 'Start a pre-vote', said: 'starts a pre-vote', isFor: (node) => node.up && node.role !== 'leader' && node.role !== 'stopped' },
  { action: 'candidate', text: 'Start an election', said: 'asks for votes', isFor: (node) => node.up && node.role !== 'leader' && node.role !== 'stopped' },
  { action: 'stop', text: 'Stop Raft', said: 'is stopped', isFor: (node) => node.up && node.role !== 'stopped' },
  { action: 'start', text: 'Start Raft', said: 'starts', isFor: (node) => node.role === 'stopped' && node.up },
  { action: 'pause', text: 'Pause process', said: 'is paused', isFor: (node) => node.up },
  { action: 'resume', text: 'Resume process', said: 'resumes', isFor: (_, isPaused) => isPaused },
  { action: 'kill', text: 'Kill process', said: 'is killed', isFor: (node) => node.up },
  { action: 'restart', text: 'Restart process', said: 'restarts', isFor: (node, isPaused) => !node.up && !isPaused },
];

function NodeActions({ node, state }: { node: NodeState; state: ClusterState }) {
  const isBusy = busy.value !== '';
  const faults = nodeFaults(state, node.name);
  const isPaused = faults.some((fault) => fault.kind === 'pause');
  return (
    <div class="actions">
      {actions.filter((one) => one.isFor(node, isPaused)).map((one) => (
        <Button
          key={one.action} look={one.action === 'kill' ? 'danger' : undefined} disabled={isBusy}
          onClick={() => void run(`${node.name} ${one.said}`, doNode(node.name, one.action, `${one.text}: ${node.name}`))}
        >
          {one.text}
        </Button>
      ))}
      {node.up && !faults.some((fault) => fault.kind === 'isolate') && (
        <Button disabled={isBusy} onClick={() => void run(`${node.name} is isolated`, doFault({ kind: 'isolate', nodes: [node.name] }, `isolate ${node.name}`))}>Isolate</Button>
      )}
      {state.members.length > 1 && state.members.some((member) => member.name === node.name) && node.name !== info.value?.node && (
        <Button look="danger" disabled={isBusy} onClick={() => void run(`${node.name} was removed`, doRemove(node.name))}>Remove from the cluster</Button>
      )}
      {faults.filter((fault) => !['stop', 'pause', 'kill'].includes(fault.kind)).map((fault) => (
        <Button key={fault.id} disabled={isBusy} onClick={() => void run('Ended', doEnd(fault))}>End: {fault.text}</Button>
      ))}
    </div>
  );
}

function LinkActions({ from, to, state, message }: { from: string; to: string; state: ClusterState; message: string }) {
  const isBusy = busy.value !== '';
  const trouble = linkTroubles(state).get(`${from}>${to}`);
  const link = { from: [from], to: [to] };
  return (
    <div class="actions" title={message}>
      <Button disabled={isBusy} onClick={() => void run(`The next message ${from} → ${to} is dropped`, doFault({ kind: 'drop-next', ...link }, `drop the next ${from} → ${to}`))}>Drop the next message</Button>
      <Button disabled={isBusy} onClick={() => void run(`${from} → ${to}: 200 ms late`, doFault({ kind: 'delay', amount: 200, ...link }, `delay ${from} → ${to}`))}>Delay by 200 ms</Button>
      {trouble
        ? <Button disabled={isBusy} onClick={() => void run('Ended', doEnd(trouble.fault))}>End: {trouble.fault.text}</Button>
        : <Button look="danger" disabled={isBusy} onClick={() => void run(`${from} → ${to} is cut`, doFault({ kind: 'cut', ...link }, `cut ${from} → ${to}`))}>Cut {from} → {to}</Button>}
    </div>
  );
}
