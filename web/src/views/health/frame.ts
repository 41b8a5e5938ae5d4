import type { ClusterState } from '../../recording/cluster';
import type { LeaderChange } from '../../recording/series';
import type { Figure } from './figures';

export interface Frame {
  nodes: string[];
  from: number;
  to: number;
  span: string;
  elections: LeaderChange[];
  state: ClusterState;
}

export function whyNone(figure: Figure, frame: Frame, node: string): string {
  if (frame.state.nodes.get(node)?.isUnknown) return 'unknown';
  if (frame.state.nodes.get(node)?.up === false) return 'unreachable';
  if (figure.figure === 'behind') {
    const { leader } = frame.state;
    return leader?.name === node ? 'leader' : leader || frame.state.nodes.get(node)?.told == null ? '–' : 'no leader';
  }
  return figure.none ?? '–';
}
