import type { NodeAction } from '../../lab/actions';
import { cluster, info } from '../../live';
import type { Fault, NodeState } from '../../recording/cluster';
import { linkTroubles, nodeFaults } from '../../recording/faults';
import { ActionButton, type ActionButtonProps } from '../../ui/ActionButton';
import { say } from '../../ui/toast';
import { deedAction, doEnd, doFault, doHandOver, doNode, doRemove, removalQuestion } from '../lab/deeds';

// What can be done to a node or a link. Each button keeps its place and its meaning, and is disabled while it does not
// apply. That follows the cluster as it is now, not the picture, which is behind.

interface DeedProps extends Omit<ActionButtonProps, 'run' | 'action'> {
  /** Resolves to true if it was done. */
  run: () => Promise<boolean>;
  /** Said if it was done. */
  said: string;
}

function Deed({ run, said, ...button }: DeedProps) {
  return <ActionButton {...button} action={deedAction} run={async () => { if (await run()) say(said); }} />;
}

const canCampaign = (node: NodeState) => node.up && node.role !== 'leader' && node.role !== 'stopped';

/** After "Transfer leadership", in rows of three: each action stands above its opposite. */
const actions: { action: NodeAction; text: string; said: string; isFor: (node: NodeState, isPaused: boolean) => boolean }[] = [
  { action: 'campaign', text: 'Start a pre-vote', said: 'starts a pre-vote', isFor: canCampaign },
  { action: 'candidate', text: 'Start an election', said: 'asks for votes', isFor: canCampaign },
  { action: 'stop', text: 'Stop Raft', said: 'is stopped', isFor: (node) => node.up && node.role !== 'stopped' },
  { action: 'pause', text: 'Pause process', said: 'is paused', isFor: (node, isPaused) => node.up && !isPaused },
  { action: 'kill', text: 'Kill process', said: 'is killed', isFor: (node) => node.up },
  { action: 'start', text: 'Start Raft', said: 'starts', isFor: (node) => node.role === 'stopped' && node.up },
  { action: 'resume', text: 'Resume process', said: 'resumes', isFor: (_, isPaused) => isPaused },
  { action: 'restart', text: 'Restart process', said: 'restarts', isFor: (node, isPaused) => !node.up && !isPaused },
];

export function NodeActions({ name }: { name: string }) {
  const state = cluster.value;
  const node = state.present.find((one) => one.name === name);
  if (!node) return null;
  const has = (kind: string) => nodeFaults(state, name).some((fault) => fault.kind === kind);
  const canTransfer = state.leader === node && state.members.filter((one) => one.kind === 'voter').length > 1;
  const transfer = <Deed disabled={!canTransfer} said={`${name} transferred its leadership`} run={() => doHandOver(name)}>Transfer leadership</Deed>;
  if (!info.value?.lab) return <div class="actions single">{transfer}</div>;
  const canRemove = state.members.length > 1 && state.members.some((member) => member.name === name) && name !== info.value.node;
  return (
    <div class="actions">
      {transfer}
      {actions.map(({ action, text, said, isFor }) => (
        <Deed
          key={action} look={action === 'kill' ? 'danger' : undefined} disabled={!isFor(node, has('pause'))}
          said={`${name} ${said}`} run={() => doNode(name, action, `${text}: ${name}`)}
        >
          {text}
        </Deed>
      ))}
      <Deed disabled={!node.up || has('isolate')} said={`${name} is isolated`} run={() => doFault({ kind: 'isolate', nodes: [name] }, `isolate ${name}`)}>
        Isolate
      </Deed>
      <Deed look="danger" disabled={!canRemove} question={removalQuestion(name)} said={`${name} was removed`} run={() => doRemove(name)}>
        Remove from the cluster
      </Deed>
    </div>
  );
}

/** Ends those faults of a node that none of its actions ends. */
export function NodeFaults({ name }: { name: string }) {
  const faults = nodeFaults(cluster.value, name).filter((fault) => !['stop', 'pause', 'kill'].includes(fault.kind));
  return faults.length > 0 && info.value?.lab ? <div class="actions single">{faults.map((fault) => <End key={fault.id} fault={fault} />)}</div> : null;
}

function End({ fault }: { fault: Fault }) {
  return <Deed said="Ended" run={() => doEnd(fault)}>End: {fault.text}</Deed>;
}

export function LinkActions({ from, to }: { from: string; to: string }) {
  if (!info.value?.lab) return null;
  const trouble = linkTroubles(cluster.value).get(`${from}>${to}`);
  const link = { from: [from], to: [to] };
  const way = `${from} → ${to}`;
  return (
    <div class="actions">
      <Deed said={`The next message ${way} is dropped`} run={() => doFault({ kind: 'drop-next', ...link }, `drop the next ${way}`)}>Drop the next message</Deed>
      <Deed said={`${way}: 200 ms late`} run={() => doFault({ kind: 'delay', amount: 200, ...link }, `delay ${way}`)}>Delay by 200 ms</Deed>
      <Deed look="danger" disabled={trouble?.kind === 'cut'} said={`${way} is cut`} run={() => doFault({ kind: 'cut', ...link }, `cut ${way}`)}>Cut {way}</Deed>
      <Deed label={trouble && `End: ${trouble.fault.text}`} disabled={!trouble} said="Ended" run={async () => trouble !== undefined && doEnd(trouble.fault)}>
        End the fault
      </Deed>
    </div>
  );
}
