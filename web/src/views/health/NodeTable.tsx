import { clientUrlOf } from '../../failover';
import { cluster } from '../../live';
import { knowsCommit, type NodeState } from '../../recording/cluster';
import { duration, roleHints } from '../../recording/words';
import { Badge, Table, type Column } from '../../ui/parts';
import { byName } from '../cluster/layout';
import { shapeOf, wordsOf } from '../cluster/NodeView';
import { say } from './figures';

const unknown = <span class="faint">unknown</span>;

function metric(field: string, format: (value: number) => string) {
  return (node: NodeState) => {
    const value = node.metrics?.[field];
    return node.up && typeof value === 'number' ? format(value) : unknown;
  };
}

export function NodeTable() {
  const state = cluster.value;
  const { leader, members } = state;
  const role = (node: NodeState) => node.up || node.isUnknown
    ? <span title={roleHints[shapeOf(node, state)]}>{wordsOf(node, state)[0]}</span>
    : <Badge tone="bad">{wordsOf(node, state).join(', ')}</Badge>;
  const columns: Column<NodeState>[] = [
    { title: 'Node', cell: (node) => <b>{node.name}</b> },
    { title: 'Address', cell: (node) => clientUrlOf(node.name) || members.find(({ name }) => name === node.name)?.url || unknown },
    { title: 'Role', cell: role },
    { title: 'Version', cell: (node) => typeof node.metrics?.version === 'string' ? node.metrics.version : unknown },
    { title: 'Uptime', isNumber: true, cell: metric('uptime_seconds', (seconds) => duration(seconds * 1000)) },
    { title: 'Lag', isNumber: true, cell: (node) => leader && knowsCommit(leader) && node.up && node.told !== null ? entries(leader.commit - node.applied) : unknown },
    { title: 'Free disk', isNumber: true, cell: metric('disk_free_bytes', (bytes) => say(bytes, 'bytes')) },
  ];
  return (
    <div class="panel node-table">
      <Table caption="Members" columns={columns} rows={state.present.sort((a, b) => byName(a.name, b.name))} keyOf={(node) => node.name} />
    </div>
  );
}

function entries(lag: number): string {
  return lag === 1 ? '1 entry' : `${say(Math.max(0, lag), 'entries')} entries`;
}
