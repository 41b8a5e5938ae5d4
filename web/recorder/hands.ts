import type { FaultRequest, NodeAction } from '../src/lab/actions';
import type { Answer, Method } from '../src/lab/requests';
import type { ClusterState } from '../src/recording/cluster';
import { isWhole, list, type Hands } from '../src/views/lab/tours/tour';
import type { ResponseEvent } from '../src/views/learn/scenes';
import type { Simulator } from './simulator';

interface Active {
  id: string;
  kind: string;
  node?: string;
  undo: string[];
}

const newcomer = 'n6';
const everyone = ['n1', 'n2', 'n3', 'n4', 'n5', newcomer];
const [writerPause, fillPause] = [5, 100];

/** What a tour does to a real cluster through the lab, done to a simulated one. */
export class SimulatedHands implements Hands {
  isWriting = false;
  private active: Active[] = [];
  private count = 0;

  constructor(private readonly simulator: Simulator) {}

  fault({ kind, from = [], to = [], nodes = [], amount = 0 }: FaultRequest): Promise<void> {
    switch (kind) {
      case 'cut': return this.block({ kind, from, to }, `messages from ${list(from)} to ${list(to)} are lost`, links(from, to));
      case 'isolate': return this.block({ kind, nodes }, `${list(nodes)} is cut off`, [...links(nodes, everyone), ...links(everyone, nodes)]);
      case 'delay': {
        const set = (ms: number) => links(from, to).map((link) => `delay ${link} ${ms * 1000}`);
        return this.inject({ kind, from, to, amount }, `messages from ${list(from)} take ${amount} ms longer`, set(amount), set(0));
      }
      case 'slow-disk': {
        const set = (ms: number) => nodes.map((node) => `slow-disk ${node} ${ms * 1000}`);
        return this.inject({ kind, nodes, amount }, `each sync of ${list(nodes)} takes ${amount} ms longer`, set(amount), set(0));
      }
      default: throw new Error(`The recorder has no fault “${kind}”.`);
    }
  }

  async partition(groups: readonly (readonly string[])[]): Promise<void> {
    await this.heal('partition');
    const cut = groups.flatMap((group) => links(group, groups.filter((other) => other !== group).flat()));
    await this.block({ kind: 'partition', groups }, `partition ${groups.map((group) => group.join(', ')).join(' | ')}`, cut);
  }

  node(name: string, action: NodeAction): Promise<void> {
    if (action === 'restart') return this.end(this.active.filter((one) => one.kind === 'kill' && one.node === name));
    if (action !== 'kill' && action !== 'stop') return this.simulator.send(`${action} ${name}`);
    return this.inject({ kind: action, nodes: [name] }, `${name} ${action === 'kill' ? 'has crashed' : 'is stopped'}`, [`${action} ${name}`], [`start ${name}`]);
  }

  heal(kind?: string): Promise<void> {
    return this.end(this.active.filter((one) => kind === undefined || one.kind === kind));
  }

  ask(node: string, method: Method, key: string, value?: string): Promise<Answer> {
    return this.request('client', { node, method, key, value });
  }

  write([node = '']: readonly string[]): void {
    this.isWriting = true;
    void (async () => {
      for (let number = 1; this.isWriting; number++) {
        await this.request('writer', { node, method: 'put', key: `lab/writer/${node}`, value: String(number) });
        await this.wait(writerPause);
      }
    })();
  }

  async fill(node: string, entriesMax: number, isEnough: () => boolean): Promise<void> {
    for (let entry = 0; entry < entriesMax && !isEnough(); entry++) {
      await this.simulator.send(`put fill ${node} lab/fill/0 ${'x'.repeat(1024)}`);
      await this.wait(fillPause);
    }
  }

  join(): Promise<void> {
    return this.simulator.send(`add ${newcomer} ${this.now().leader?.name}`);
  }

  async remove(name: string): Promise<void> {
    const { simulator } = this;
    const from = simulator.now;
    await simulator.send(`remove ${name} ${this.now().leader?.name}`);
    await simulator.when(() => simulator.recording.between(from, simulator.now).some((event) => event.k === 'note' && event.event === 'removed'));
    await simulator.send(`stop ${name}`);
  }

  whole(): Promise<void> {
    return this.until(isWhole);
  }

  wait(time: number): Promise<void> {
    const end = this.simulator.now + time;
    return this.simulator.when(() => this.simulator.now >= end);
  }

  until(isSo: (state: ClusterState) => boolean): Promise<void> {
    return this.simulator.when(() => isSo(this.now()));
  }

  now(): ClusterState {
    return this.simulator.state;
  }

  private async request(client: ResponseEvent['client'], request: Answer['request']): Promise<Answer> {
    const { simulator } = this;
    const id = String(++this.count);
    await simulator.send([request.method, id, request.node, request.key, request.value ?? []].flat().join(' '));
    const sent = simulator.now;
    await simulator.when(() => simulator.responses.has(id));
    const { outcome, value = null } = simulator.responses.get(id) ?? {};
    const isAnswered = outcome === 'Answered';
    const response: Answer = {
      request, value, sent, ms: simulator.now - sent, revision: null,
      status: !isAnswered ? 503 : request.method !== 'put' && value === null ? 404 : 200,
      outcome: outcome === 'NoEffect' ? 'no-effect' : isAnswered ? undefined : 'unknown',
      refusal: isAnswered ? '' : `${request.node} could not complete the request`,
    };
    simulator.record({ k: 'operation', client, text: `${request.method} ${request.key}`, response });
    return response;
  }

  private block(fields: { kind: string; [field: string]: unknown }, text: string, cut: string[]): Promise<void> {
    return this.inject(fields, text, cut.map((link) => `block ${link}`), cut.map((link) => `open ${link}`));
  }

  private async inject(fields: { kind: string; nodes?: string[]; [field: string]: unknown }, text: string, commands: string[], undo: string[]): Promise<void> {
    await Promise.all(commands.map((command) => this.simulator.send(command)));
    const id = String(++this.count);
    this.active.push({ id, kind: fields.kind, node: fields.nodes?.[0], undo });
    this.simulator.record({ k: 'fault', id, text, owner: 'tour', ...fields });
  }

  private async end(faults: Active[]): Promise<void> {
    this.active = this.active.filter((one) => !faults.includes(one));
    for (const { id, undo } of faults) {
      await Promise.all(undo.map((command) => this.simulator.send(command)));
      this.simulator.record({ k: 'healed', id });
    }
  }
}

function links(from: readonly string[], to: readonly string[]): string[] {
  return from.flatMap((one) => to.filter((other) => other !== one).map((other) => `${one} ${other}`));
}
