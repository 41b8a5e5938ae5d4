import { isHeardByOthers, type ClusterState, type NodeState } from './cluster';
import type { Finding } from './format';

export interface Verdict {
  level: 'ok' | 'warning' | 'error' | 'unknown';
  text: string;
}

/** Findings which mean that clients may get wrong data, whichever nodes they name. */
const endangerData = new Set(['duplicate-member', 'split-cluster', 'state-differs', 'two-leaders']);

/** Whether the cluster accepts writes, in one sentence. */
export function verdictOf(state: ClusterState): Verdict {
  const { leader, members, findings } = state;
  const nodes = members.flatMap((member) => state.nodes.get(member.name) ?? []);
  if (nodes.length === 0 || nodes.some((node) => node.up && node.told === null)) return { level: 'unknown', text: 'Waiting for the nodes to report' };
  const voters = nodes.filter((node) => members.some((member) => member.name === node.name && member.kind === 'voter'));
  const follows = (node: NodeState) => !isDown(node) && (node === leader || node.leader === leader?.name);
  if (!leader || voters.filter(follows).length <= voters.length / 2) return withoutQuorum(state, voters, voters.length < nodes.length ? 'voters' : 'nodes');

  const isChecked = findings.length > 0 && state.checkedAt >= state.changedAt;
  const errors = findings.filter((finding) => finding.level === 'error');
  const failing = new Set(errors.flatMap((finding) => finding.nodes ?? []));
  const hasMajority = voters.filter((node) => follows(node) && !failing.has(node.name)).length > voters.length / 2;
  const error = hasMajority ? errors.find((finding) => concernsAll(finding, leader)) : errors[0];
  const checking: Verdict = { level: 'unknown', text: `${leader.name} is the leader; checking the cluster's health` };
  // An alarm or full disks stop writes although there is a quorum. A failing minority of followers does not.
  if (error) return isChecked ? { level: 'error', text: error.text } : checking;
  const problems = [
    ...clause(nodes.filter((node) => isDown(node) && !isHeardByOthers(node, state.t)), 'down'),
    ...clause(nodes.filter((node) => isHeardByOthers(node, state.t)), 'in contact with only some members'),
    ...clause(nodes.filter((node) => !isDown(node) && !follows(node)), 'out of contact with the leader'),
  ];
  if (problems.length > 0) return { level: 'warning', text: `Writes are available, but ${problems.join(' and ')}` };
  if (!isChecked) return checking;
  const warning = (errors[0] ?? findings.find((finding) => finding.level === 'warning' && !finding.advisory))?.text;
  const fault = state.activeFaults[0]?.text;
  if (warning ?? fault) return { level: 'warning', text: `Writes are available. ${warning ?? `Injected fault: ${fault}`}` };
  return { level: 'ok', text: `Writes are available: ${nodes.length === 1 ? 'the only node is' : `all ${nodes.length} nodes are`} healthy` };
}

function concernsAll({ code = '', nodes = [] }: Finding, leader: NodeState): boolean {
  return nodes.length === 0 || nodes.includes(leader.name) || endangerData.has(code);
}

function withoutQuorum(state: ClusterState, voters: NodeState[], noun: string): Verdict {
  const running = voters.filter((node) => !isDown(node));
  // Nodes that the dashboard cannot reach may still reach each other.
  if (running.some((node) => node.leader !== null)) return { level: 'unknown', text: 'Write availability is unknown: no majority confirms a leader' };
  const down = voters.length - running.length;
  const reason = running.length > voters.length / 2 ? 'no leader is elected' : `${down} of ${voters.length} ${noun} ${down === 1 ? 'is' : 'are'} down`;
  // Seen from a minority, a network partition looks like dead nodes.
  const killed = state.activeFaults.flatMap((fault) => fault.kind === 'kill' ? fault.nodes ?? [] : []);
  const unreachable = voters.filter((node) => !node.up && !killed.includes(node.name));
  const doubt = unreachable.length > voters.length / 2 ? ' or cut off from this node' : '';
  return { level: 'error', text: `Writes are unavailable: ${reason}${doubt}` };
}

function isDown(node: NodeState): boolean {
  return !node.up || node.role === 'stopped';
}

function clause(nodes: NodeState[], condition: string): string[] {
  return nodes.length === 0 ? [] : [`${nodes.map((node) => node.name).sort().join(', ')} ${nodes.length === 1 ? 'is' : 'are'} ${condition}`];
}
