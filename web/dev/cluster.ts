import type { LogCell, RecordedEvent, Role } from '../src/recording/format';

// A made-up cluster for working on the page without a node: a small Raft in virtual time that records what a real one
// would. Nothing of it is shipped, and it proves nothing.

interface Message {
  at: number;
  from: string;
  to: string;
  m: string;
  term: number;
  previous?: [number, number];
  entries?: LogCell[];
  commit?: number;
  match?: number;
  accepted?: boolean;
  granted?: boolean;
  last?: [number, number];
}

interface Node {
  name: string;
  role: Role;
  term: number;
  vote: string | null;
  leader: string | null;
  log: LogCell[];
  commit: number;
  timeout: number;
  reset: number;
  beat: number;
  votes: string[];
  match: Record<string, number>;
  next: Record<string, number>;
  heard: Record<string, number>;
  writes: number;
  up: boolean;
  told: string;
}

const colours = ['red', 'teal', 'amber', 'navy', 'plum', 'olive'];

export class MadeUpCluster {
  now: number;
  readonly events: RecordedEvent[] = [];
  readonly nodes: Node[];
  readonly cuts = new Set<string>();
  /** Milliseconds more, by "from>to". */
  readonly delays = new Map<string, number>();
  writesPerSecond = 4;
  private messages: Message[] = [];
  private sequence: number;
  private seed = 7;
  private owed = 0;

  constructor(count: number, start: number) {
    this.now = start;
    this.sequence = start * 1000;
    this.nodes = Array.from({ length: count }, (_, index) => ({
      name: `n${index + 1}`, role: 'follower', term: 1, vote: null, leader: null, log: [], commit: 0,
      timeout: this.drawTimeout(), reset: start, beat: 0, votes: [], match: {}, next: {}, heard: {}, writes: 0, up: true, told: '',
    }));
  }

  /** Lets time pass; what happened is in `events`. */
  run(until: number): void {
    while (this.now < until) {
      this.now += 5;
      const due = this.messages.filter((one) => one.at <= this.now);
      this.messages = this.messages.filter((one) => one.at > this.now);
      for (const message of due) this.deliver(message);
      this.write();
      for (const node of this.nodes) if (node.up) this.tick(node);
      if (this.now % 100 < 5) for (const node of this.nodes) this.tell(node);
      if (this.now % 1000 < 5) for (const node of this.nodes) this.measure(node);
    }
    if (this.events.length > 40_000) this.events.splice(0, 10_000);
  }

  stop(name: string): void {
    const node = this.find(name);
    Object.assign(node, { up: false, role: 'stopped', leader: null });
    this.add(name, 'note', { text: 'Raft stopped', event: 'role', level: 'warning' });
  }

  start(name: string): void {
    const node = this.find(name);
    if (!node.up) Object.assign(node, { up: true, role: 'follower', reset: this.now, vote: null });
  }

  campaign(name: string): void {
    const node = this.find(name);
    if (node.up) this.stand(node);
  }

  /** A client's write at a node: its entry in the leader's log, or null while the node knows no leader. */
  propose(name: string, text: string): { leader: string; entry: LogCell } | null {
    const leader = this.nodes.find((one) => one.name === this.find(name).leader && one.role === 'leader');
    if (!leader || !this.find(name).up || this.cuts.has(`${name}>${leader.name}`)) return null;
    const entry: LogCell = [leader.log.length + 1, leader.term, text];
    leader.log.push(entry);
    leader.writes++;
    return { leader: leader.name, entry };
  }

  isCommitted(entry: LogCell): boolean {
    return this.nodes.some((node) => node.commit >= entry[0] && node.log[entry[0] - 1]?.[1] === entry[1]);
  }

  add(n: string, k: string, fields: Record<string, unknown>): void {
    this.events.push({ t: this.now, n, i: ++this.sequence, k, ...fields } as unknown as RecordedEvent);
  }

  private find(name: string): Node {
    const node = this.nodes.find((one) => one.name === name);
    if (!node) throw new Error(`There is no node ${name}.`);
    return node;
  }

  private random(): number {
    this.seed = (this.seed * 48271) % 2147483647;
    return this.seed / 2147483647;
  }

  private drawTimeout(): number {
    return 1000 + Math.round(this.random() * 1000);
  }

  private write(): void {
    const leader = this.nodes.filter((node) => node.role === 'leader').sort((a, b) => b.term - a.term)[0];
    if (!leader) return;
    for (this.owed += this.writesPerSecond * 0.005; this.owed >= 1; this.owed--) {
      const last = leader.log.length;
      leader.log.push([last + 1, leader.term, `put ${colours[last % colours.length]}`]);
      leader.writes++;
    }
  }

  private tick(node: Node): void {
    if (node.role === 'leader') {
      const heard = this.others(node).filter((peer) => this.now - (node.heard[peer] ?? 0) < 1000).length + 1;
      if (heard <= this.nodes.length / 2) {
        Object.assign(node, { role: 'follower', leader: null, reset: this.now });
        this.add(node.name, 'note', { text: 'stops leading: no majority answers', event: 'quorum-lost', level: 'warning' });
        this.tell(node);
        return;
      }
      const isDue = this.now - node.beat >= 100;
      for (const peer of this.others(node)) {
        if (isDue || (node.next[peer] ?? 1) <= node.log.length) this.append(node, peer);
      }
      if (isDue) node.beat = this.now;
    } else if (this.now - node.reset > node.timeout) {
      this.stand(node);
    }
  }

  private stand(node: Node): void {
    this.add(node.name, 'note', {
      text: `starts an election: no contact with a leader for ${Math.round(this.now - node.reset)} ms`, event: 'campaign', level: 'info',
    });
    Object.assign(node, {
      role: 'candidate', term: node.term + 1, vote: node.name, leader: null, votes: [node.name], reset: this.now, timeout: this.drawTimeout(),
    });
    this.tell(node);
    for (const peer of this.others(node)) this.send({ m: 'RequestVote', from: node.name, to: peer, term: node.term, last: this.lastOf(node) });
  }

  private append(leader: Node, to: string): void {
    const next = leader.next[to] ?? leader.log.length + 1;
    const entries = leader.log.slice(next - 1, next + 63);
    const previous: [number, number] = [next - 1, leader.log[next - 2]?.[1] ?? 0];
    leader.next[to] = next + entries.length;
    this.send({
      m: entries.length > 0 ? 'AppendEntries' : 'Heartbeat', from: leader.name, to, term: leader.term, previous, entries, commit: leader.commit,
    });
  }

  private deliver(message: Message): void {
    const node = this.find(message.to);
    if (!node.up || !this.find(message.from).up) return;
    const { entries, at: _, to: __, ...fields } = message;
    this.add(node.name, 'message', { ...fields, ...(entries && { entries: entries.length }) });
    node.heard[message.from] = this.now;
    if (message.term > node.term) this.follow(node, message.term, null);
    if (message.m === 'RequestVote') this.answerVote(node, message);
    else if (message.m === 'VoteReply') this.count(node, message);
    else if (message.m === 'AppendReply') this.advance(node, message);
    else this.accept(node, message);
  }

  private answerVote(node: Node, message: Message): void {
    const [index, term] = this.lastOf(node);
    const [theirs, theirTerm] = message.last ?? [0, 0];
    const isAsNew = theirTerm > term || (theirTerm === term && theirs >= index);
    const granted = message.term === node.term && isAsNew && (node.vote === null || node.vote === message.from);
    if (granted) Object.assign(node, { vote: message.from, reset: this.now });
    this.send({ m: 'VoteReply', from: node.name, to: message.from, term: node.term, granted });
  }

  private count(node: Node, message: Message): void {
    if (node.role !== 'candidate' || message.term !== node.term || !message.granted) return;
    node.votes.push(message.from);
    if (node.votes.length <= this.nodes.length / 2) return;
    Object.assign(node, { role: 'leader', leader: node.name, votes: [], beat: 0, match: {}, next: {}, heard: {} });
    for (const peer of this.others(node)) node.heard[peer] = this.now;
    for (const peer of this.others(node)) node.next[peer] = node.log.length + 1;
    node.log.push([node.log.length + 1, node.term, "new leader's first entry"]);
    this.add(node.name, 'note', { text: `leads in term ${node.term}`, event: 'role', level: 'info' });
    this.tell(node);
  }

  private accept(node: Node, message: Message): void {
    if (message.term < node.term) {
      this.send({ m: 'AppendReply', from: node.name, to: message.from, term: node.term, accepted: false });
      return;
    }
    this.follow(node, message.term, message.from);
    const [index, term] = message.previous ?? [0, 0];
    const accepted = index === 0 || node.log[index - 1]?.[1] === term;
    for (const entry of accepted ? message.entries ?? [] : []) {
      if (node.log[entry[0] - 1]?.[1] === entry[1]) continue;
      node.log.length = entry[0] - 1;
      node.log.push(entry);
    }
    const match = accepted ? index + (message.entries?.length ?? 0) : Math.min(index - 1, node.log.length);
    if (accepted) node.commit = Math.max(node.commit, Math.min(message.commit ?? 0, match));
    this.send({ m: 'AppendReply', from: node.name, to: message.from, term: node.term, accepted, match });
  }

  private advance(node: Node, message: Message): void {
    if (node.role !== 'leader' || message.term !== node.term) return;
    const match = message.match ?? 0;
    if (!message.accepted) {
      node.next[message.from] = Math.max(1, match);
      return;
    }
    node.match[message.from] = Math.max(node.match[message.from] ?? 0, match);
    const all = [node.log.length, ...this.others(node).map((peer) => node.match[peer] ?? 0)].sort((a, b) => b - a);
    const safe = all[Math.floor(all.length / 2)] ?? 0;
    if (safe > node.commit && node.log[safe - 1]?.[1] === node.term) node.commit = safe;
  }

  private follow(node: Node, term: number, leader: string | null): void {
    if (term > node.term) node.vote = null;
    Object.assign(node, { role: 'follower', term, leader, reset: this.now, votes: [] });
  }

  private send(message: Omit<Message, 'at'>): void {
    if (this.cuts.has(`${message.from}>${message.to}`)) {
      this.add(message.from, 'lost', { from: message.from, to: message.to, count: 1 });
      return;
    }
    this.messages.push({ ...message, at: this.now + 2 + this.random() * 12 + (this.delays.get(`${message.from}>${message.to}`) ?? 0) });
  }

  private others(node: Node): string[] {
    return this.nodes.filter((one) => one !== node).map((one) => one.name);
  }

  private lastOf(node: Node): [number, number] {
    return [node.log.length, node.log.at(-1)?.[1] ?? 0];
  }

  private tell(node: Node): void {
    const peers = Object.fromEntries(this.others(node).map((name) => [
      name, { match: node.match[name] ?? 0, next: node.next[name] ?? 1, state: 'replicate' },
    ]));
    const fields = {
      role: node.role, term: node.term, vote: node.vote, leader: node.leader, commit: node.commit, applied: node.commit,
      last: node.log.length, start: Math.max(0, node.log.length - 400), votes: node.votes, log: node.log.slice(-12),
      members: this.nodes.map((one, index) => ({ name: one.name, kind: 'voter', url: `http://127.0.0.1:${2379 + index}` })),
      ...(node.role === 'leader' && { peers }),
    };
    const text = JSON.stringify(fields);
    if (text === node.told) return;
    node.told = text;
    this.add(node.name, 'state', { ...fields, votes: [...node.votes], timeout: node.timeout, silent: Math.round(this.now - node.reset) });
  }

  private measure(node: Node): void {
    if (!node.up) return;
    // No two machines are alike: each node has its own pace, and chance on top.
    const pace = (1 + this.nodes.indexOf(node) * 0.18) * (0.85 + this.random() * 0.3);
    const times = (ms: number) => ({ p50: ms * pace, p90: ms * 2 * pace, p99: ms * (4 + this.random() * 2) * pace });
    this.add(node.name, 'metrics', {
      writes: node.writes, reads: Math.floor(this.now / 100) * (1 + this.nodes.indexOf(node)), sent_bytes: node.writes * 900, keys: colours.length,
      revision: node.commit, ...(node.role === 'leader' && { write_ms: times(1.1) }), read_ms: times(0.3), sync_ms: times(0.2),
      store_bytes: 52_000 + node.commit * 20, log_bytes: node.log.length * 64, memory_bytes: 68_000_000 * pace, cpu: 0.04 * pace,
      leader_changes: node.term - 1,
    });
    if (this.now % 5000 < 5 && node === this.nodes.find((one) => one.up)) this.examine(node);
  }

  private examine(by: Node): void {
    const findings = this.nodes.filter((node) => !node.up).map((node) => ({
      level: 'warning', text: `${node.name} has stopped.`, advice: 'Start it again; until then one node less may fail.', nodes: [node.name],
    }));
    const well = { level: 'ok', text: `Nothing is wrong: ${this.nodes.map((node) => node.name).join(', ')} answer.`, advice: '', nodes: [] };
    this.add(by.name, 'findings', { findings: findings.length > 0 ? findings : [well] });
  }
}
