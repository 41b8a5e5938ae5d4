import type { NodeState } from '../../recording/cluster';

type Node = Pick<NodeState, 'name' | 'metrics'>;

/** The cluster version and, during an upgrade, what each node supports and whether rollback is possible. Empty without metrics. */
export function describeVersions(nodes: Node[]): string {
  if (!nodes.some((node) => node.metrics)) return '';
  const highest = (field: string) => Math.max(...nodes.map((node) => versionOf(node, field)));
  const version = highest('cluster_version');
  if (nodes.every((node) => !node.metrics || versionOf(node, 'supported_version') === version)) return `Cluster version ${version}.`;
  const supported = nodes.map((node) => `${node.metrics ? versionOf(node, 'supported_version') : 'unknown'} on ${node.name}`);
  const rollback = highest('required_version') < highest('supported_version')
    ? 'Rollback is possible.'
    : 'Rollback to an earlier version is not possible.';
  return `Cluster version ${version}. Supported versions: ${supported.join(', ')}. ${rollback}`;
}

/** A node of version 1 reports no versions. */
function versionOf(node: Node, field: string): number {
  const value = node.metrics?.[field];
  return typeof value === 'number' ? value : 1;
}
