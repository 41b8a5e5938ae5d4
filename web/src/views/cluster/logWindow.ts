import { knowsCommit, type ClusterState, type NodeState } from '../../recording/cluster';
import type { LogCell } from '../../recording/format';
import { byName } from './layout';

export type CellKind = 'committed' | 'open' | 'snapshot' | 'unknown' | 'none';

export interface Cell {
  index: number;
  kind: CellKind;
  term: number;
  text: string;
}

export interface LogRow {
  node: NodeState;
  cells: Cell[];
  /** What the leader knows of this log; null on the leader and without one. */
  match: number | null;
  next: number | null;
}

/** The index at the right edge when the table follows: the newest entry, or where most are when writes rush by. */
export function newestIndex(state: ClusterState): number {
  const lasts = state.present.filter((node) => node.up && node.told !== null).map((node) => node.last).sort((a, b) => b - a);
  const newest = lasts[0] ?? 0;
  const most = lasts[Math.floor(lasts.length / 2)] ?? 0;
  return newest - most <= 6 ? newest : most;
}

/** The oldest index that somebody still has in the recording. */
export function oldestIndex(state: ClusterState): number {
  let oldest = Infinity;
  for (const node of state.nodes.values()) oldest = Math.min(oldest, node.log[0]?.[0] ?? Infinity);
  return Number.isFinite(oldest) ? oldest : 1;
}

/** `count` columns that end with index `edge`, for all nodes. */
export function logWindow(state: ClusterState, count: number, edge: number): LogRow[] {
  const first = Math.max(1, edge - count + 1);
  const leader = state.leader;
  const committed = committedCells(state, first, first + count - 1);
  return state.present.sort((a, b) => byName(a.name, b.name)).map((node) => {
    const own = new Map(node.log.map((cell) => [cell[0], cell]));
    const peer = leader && leader !== node ? leader.peers?.[node.name] : undefined;
    return {
      node,
      cells: Array.from({ length: count }, (_, column) => cellOf(node, first + column, own, committed)),
      match: peer?.match ?? null,
      next: peer?.next ?? null,
    };
  });
}

function cellOf(node: NodeState, index: number, own: Map<number, LogCell>, committed: Map<number, LogCell>): Cell {
  if (index > node.last) return { index, kind: 'none', term: 0, text: '' };
  const isCommittedElsewhere = own.has(index) && own.get(index)?.[1] === committed.get(index)?.[1];
  const isCommitted = knowsCommit(node) ? index <= node.commit : isCommittedElsewhere;
  const known = own.get(index) ?? (isCommitted ? committed.get(index) : undefined);
  const [, term, text] = known ?? [0, 0, ''];
  if (index <= node.start) return { index, kind: 'snapshot', term, text };
  return { index, kind: known ? (isCommitted ? 'committed' : 'open') : 'unknown', term, text };
}

/** An entry that is committed anywhere is the same everywhere (paper §5.4.3): one node's record serves all. */
function committedCells(state: ClusterState, first: number, last: number): Map<number, LogCell> {
  const cells = new Map<number, LogCell>();
  for (const node of state.nodes.values()) {
    for (let at = node.log.length - 1; at >= 0; at--) {
      const cell = node.log[at] as LogCell;
      if (cell[0] < first) break;
      if (cell[0] <= last && cell[0] <= node.commit) cells.set(cell[0], cell);
    }
  }
  return cells;
}
