import type { RecordedEvent } from './format';

/** Shorter pauses are no gap: every node tells something at least once a second. */
const gapMin = 3000;

/** What nobody told this page: from when to when, in the cluster's time. */
export interface Gap {
  from: number;
  to: number;
}

/**
 * Finds what a page has missed between two connections. Each begins with the newest events of all nodes: when these join what was
 * heard before, nothing is missing. A node that was away tells nothing of that time, so one that goes on without a gap is enough.
 */
export class GapFinder {
  private readonly last = new Map<string, number>();
  private before: Map<string, number> | null = null;
  private readonly first = new Map<string, number>();

  /** A new connection begins. */
  begin(): void {
    if (this.before === null) this.before = new Map(this.last);
  }

  hear(event: RecordedEvent): void {
    // Whoever watches tells of these, not the node.
    if (event.k === 'reach' || event.k === 'findings' || event.n === '') return;
    if (event.t > (this.last.get(event.n) ?? 0)) this.last.set(event.n, event.t);
    if (this.before?.has(event.n) && event.t < (this.first.get(event.n) ?? Infinity)) this.first.set(event.n, event.t);
  }

  /**
   * The time without a connection, if something of it was missed; else null. To be asked when the first events have come.
   * @param connectedAt When this connection began, which is later than its first events.
   */
  end(connectedAt: number): Gap | null {
    let gap: Gap | null = null;
    for (const [node, to] of this.first) {
      const from = this.before?.get(node) ?? to;
      // The last events of a dead node come again with every connection.
      const hasNews = (this.last.get(node) ?? 0) > from;
      if (hasNews && (!gap || to - from < gap.to - gap.from)) gap = { from, to };
    }
    this.before = null;
    this.first.clear();
    return gap && gap.to - gap.from >= gapMin ? { from: gap.from, to: Math.max(gap.to, connectedAt) } : null;
  }
}
