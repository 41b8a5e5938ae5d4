import type { ClusterState, Fault } from './cluster';

/** What a fault does to the messages from one node to another. */
export interface LinkTrouble {
  kind: 'cut' | 'delay' | 'drop' | 'bandwidth' | 'drop-next';
  /** Short enough to stand on the link: "200 ms", "30 %"; empty for a cut. */
  text: string;
  fault: Fault;
}

/** By "from>to"; where several faults meet, a cut is what counts. */
export function linkTroubles(state: ClusterState): Map<string, LinkTrouble> {
  const troubles = new Map<string, LinkTrouble>();
  const names = [...state.nodes.keys()];
  for (const fault of state.activeFaults) {
    for (const [from, to] of pairsOf(fault, names)) {
      const link = `${from}>${to}`;
      if (from !== to && troubles.get(link)?.kind !== 'cut') troubles.set(link, troubleOf(fault));
    }
  }
  return troubles;
}

/** Faults of the node itself: its disk, its clock, its being. */
export function nodeFaults(state: ClusterState, name: string): Fault[] {
  return state.activeFaults.filter((fault) => fault.nodes?.includes(name));
}

function pairsOf(fault: Fault, names: string[]): [string, string][] {
  if (fault.groups) {
    const { groups } = fault;
    return groups.flatMap((group, index) => group.flatMap((a) => groups
      .filter((_, other) => other !== index).flat().map((b): [string, string] => [a, b])));
  }
  if (fault.kind === 'isolate') {
    return (fault.nodes ?? []).flatMap((a) => names.flatMap((b): [string, string][] => [[a, b], [b, a]]));
  }
  return (fault.from ?? []).flatMap((a) => (fault.to ?? []).map((b): [string, string] => [a, b]));
}

function troubleOf(fault: Fault): LinkTrouble {
  const amount = fault.amount;
  switch (fault.kind) {
    case 'delay': return { kind: 'delay', text: amount == null ? 'delay' : `${amount} ms`, fault };
    case 'drop': return { kind: 'drop', text: amount == null ? 'loss' : `−${Math.round(amount * 100)} %`, fault };
    case 'bandwidth': return { kind: 'bandwidth', text: amount == null ? 'limit' : `${bytes(amount)}/s`, fault };
    case 'drop-next': return { kind: 'drop-next', text: `−${amount || 1}`, fault };
    default: return { kind: 'cut', text: '', fault };
  }
}

/** "1.2 MB", with a digit behind the point below ten. */
export function bytes(count: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  let unit = 0;
  while (count >= 1000 && unit < units.length - 1) {
    count /= 1000;
    unit++;
  }
  return `${unit > 0 && count < 10 ? count.toFixed(1) : Math.round(count)} ${units[unit]}`;
}
