import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setImmediate } from 'node:timers/promises';
import type { ClusterState } from '../src/recording/cluster';
import { readEvent } from '../src/recording/format';
import { Recording } from '../src/recording/recording';

/** Simulated milliseconds. */
const waitMax = 20_000;

export interface Response {
  outcome: 'Answered' | 'NoEffect' | 'Unknown';
  value: string | null;
}

/** The run took another course than its tour describes; another seed may follow it. */
export class Diverged extends Error {}

/** Drives `kvorum sim --script` (ScriptedRun.cs) and collects its recording. Simulated time passes only in `runUntil`. */
export class Simulator {
  recording = new Recording();
  /** Milliseconds. */
  now = 0;
  readonly responses = new Map<string, Response>();
  private readonly child = spawn('dotnet', [program(), 'sim', '--script'], { stdio: ['pipe', 'pipe', 'inherit'] });
  private readonly lines = createInterface(this.child.stdout)[Symbol.asyncIterator]();
  private queue: Promise<void> = Promise.resolve();
  private waiting: { isSo: () => boolean; resolve: () => void }[] = [];
  private sequence = 0;

  get state(): ClusterState {
    return this.recording.stateAt(this.now);
  }

  async begin(seed: number, mutant: number, entriesPerMessage: number): Promise<void> {
    this.recording = new Recording();
    this.waiting = [];
    this.responses.clear();
    await this.send(`begin ${seed} ${mutant} ${entriesPerMessage}`);
  }

  send(command: string): Promise<void> {
    return this.queue = this.queue.then(() => this.exchange(command));
  }

  /** Adds an event of the tour's own. */
  record(fields: object): void {
    const event = readEvent({ t: this.now, n: 'tour', i: ++this.sequence, ...fields });
    if (event) this.recording.add([event]);
  }

  /** For scripts that run beside `runUntil`. */
  when(isSo: () => boolean): Promise<void> {
    return new Promise((resolve) => this.waiting.push({ isSo, resolve }));
  }

  async runUntil(what: string, isSo: () => boolean): Promise<void> {
    const end = this.now + waitMax;
    for (;;) {
      await this.settle();
      if (isSo()) return;
      if (this.now > end) throw new Diverged(`“${what}” did not happen.`);
      await this.send('run 10000');
    }
  }

  async close(): Promise<void> {
    this.child.stdin.end();
    if (this.child.exitCode === null && this.child.signalCode === null) await once(this.child, 'exit');
  }

  /** Lets the scripts do all that they can at this moment. */
  private async settle(): Promise<void> {
    for (;;) {
      const { queue } = this;
      await queue;
      await setImmediate();
      if (queue !== this.queue) continue;
      const due = this.waiting.filter((one) => one.isSo());
      if (due.length === 0) return;
      this.waiting = this.waiting.filter((one) => !due.includes(one));
      for (const one of due) one.resolve();
    }
  }

  private async exchange(command: string): Promise<void> {
    this.child.stdin.write(`${command}\n`);
    for (;;) {
      const { done, value } = await this.lines.next();
      if (done) throw new Error(`The simulator exited at “${command}”.`);
      const line = JSON.parse(value) as { k?: string; t: number; id: string } & Response;
      if (line.k === 'ready') {
        this.now = line.t;
        return;
      }
      if (line.k === 'response') this.responses.set(line.id, line);
      const event = readEvent(line);
      if (event) this.recording.add([event]);
    }
  }
}

function program(): string {
  const path = process.env.KVORUM_MUTANTS ?? join(import.meta.dirname, '../../src/Kvorum.Cli/bin/mutants/Release/net11.0/kvorum.dll');
  if (!existsSync(path)) throw new Error(`Expected ${path}. Build it: dotnet build src/Kvorum.Cli -c Release -p:Mutants=true`);
  return path;
}
