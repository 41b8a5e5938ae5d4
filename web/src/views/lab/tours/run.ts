import { signal } from '@preact/signals';
import { breakIt, endFault, healAll, labStatus, partition as split, removeNode, toNode, type FaultRequest, type NodeAction } from '../../../lab/actions';
import { send, type Answer } from '../../../lab/requests';
import { cluster, clusterNow, info } from '../../../live';
import { ask, askJson } from '../../../node';
import type { ClusterState } from '../../../recording/cluster';
import type { RecordedEvent } from '../../../recording/format';
import { timeOfDay } from '../../../recording/words';
import { listen } from '../../../stream';
import { sayError } from '../../../ui/toast';
import { remember } from '../Ask';
import type { Fate } from '../tally';
import { resetWriter, startWriter, stopWriter, writer, writerKey, writerRests } from '../writer';
import { tours } from './all';
import { abandonJoiner, addJoiner, noteMembers, removeJoiner } from './joiner';
import { castOf, isConsistent, isTelling, isWhole, reachedState, resultOf, troubleOf, type Hands, type Result, type Situation, type Step, type Tour } from './tour';

/** What the tour's card shows. */
export interface Shown {
  tour: Tour;
  /** The step that is shown, from 0. */
  at: number;
  /** How many steps have happened. */
  reached: number;
  /** What happened in each of them. */
  results: readonly Result[];
  phase: 'preparing' | 'ready' | 'failed' | 'interrupted';
  /** The step that happens now. */
  running: number | null;
  /** What is under way, or why it cannot go on. */
  text: string;
  /** Something that the person must do in a terminal. */
  command: string;
  /** It takes longer than it should. */
  isLate: boolean;
  situation: Situation | null;
}

export const shown = signal<Shown | null>(null);

/** The time that the picture shows, set by whoever draws it: nothing is told before it can be seen. */
export const picture = { now: (): number => Infinity };

/** The time at which the picture stops. */
export const pictureLimit = signal(Infinity);
/** What is drawn once it has stopped: the state from which the step's result was written. */
export const held = signal<Situation | null>(null);

export function release(): void {
  held.value = null;
  pictureLimit.value = Infinity;
}

/** Something that the tour did and must undo. */
interface Undo {
  kind: string;
  node?: string;
  faultId?: string;
  end: () => Promise<unknown>;
}

const owner = 'tour';
/** Faults end by themselves when the browser crashes in the middle of a tour. */
const faultSeconds = 900;
const eventsMax = 3000;
const wholeMax = 25_000;
const checkInterval = 100;
const stepMax = 60_000;
const repeatsMax = 3;
/** The picture is shown a little behind; longer than this nobody waits for it. */
const pictureMax = 6000;
const fillBytes = 1024;
const fillAtOnce = 3;

/** One tour from its beginning to its end, on the real cluster. */
class Run {
  private situation: Situation | null = null;
  private events: RecordedEvent[] = [];
  private answers: Answer[] = [];
  private fatesBefore = 0;
  private attempt = 0;
  private ends: Undo[] = [];
  /** By step. */
  private readonly moments: Situation[] = [];
  /** It has started the test writer. */
  private isWriting = false;
  /** What it wrote. */
  private readonly keys = new Set<string>();
  private readonly inFlight = new Set<Promise<unknown>>();
  private readonly unlisten: () => void;
  isOver = false;

  constructor(readonly tour: Tour) {
    this.unlisten = listen((events) => {
      for (const event of events) if (isTelling(event)) this.events.push(event);
      if (this.events.length > eventsMax) this.events.splice(0, this.events.length - eventsMax);
      this.checkFaults();
      noteMembers(cluster.peek().members);
    });
    window.addEventListener('pagehide', this.abandon);
    shown.value = { tour, at: 0, reached: 0, results: [], phase: 'preparing', running: null, text: 'Waiting for a healthy cluster…', command: '', isLate: false, situation: null };
  }

  /** Brings the cluster to where the tour begins. */
  async begin(): Promise<boolean> {
    resetWriter(); // Its entries would push the tour's out of sight, and its gaps would count as the tour's.
    const status = await labStatus();
    if (status.faults.length > 0 || !isWhole(cluster.peek())) await this.track(healAll);
    const left = await this.track(removeJoiner);
    // A new page first replays the last 30 s, in which another node may have been the leader.
    const { term } = await askJson<{ term: number }>('v1/leader');
    const isReady = () => isWhole(cluster.peek()) && (cluster.peek().leader?.term ?? 0) >= term
      && cluster.peek().members.every((member) => member.name !== left);
    if (!await this.until(isReady, wholeMax)) {
      return this.fail(`The tour needs a healthy cluster, but ${troubleOf(cluster.peek()) || 'it recovered too late'}.`);
    }
    const here = info.peek()?.node ?? '';
    if (this.tour.isLeaderElsewhere && cluster.peek().leader?.name === here) {
      const to = castOf(cluster.peek(), here, status.owner)?.followers[0];
      await this.track(() => ask('v1/leader', { method: 'POST', body: { to } }));
      await this.until(() => isWhole(cluster.peek()) && cluster.peek().leader?.name !== here, wholeMax);
    }
    const state = cluster.peek();
    const cast = castOf(state, here, status.owner);
    if (!cast) return this.fail('There is no leader at the moment.');
    if (cast.names.length < this.tour.nodesMin) return this.fail(`This tour needs ${this.tour.nodesMin} voters, but the cluster has ${cast.names.length}. “kvorum up --nodes 5 --lab” starts five.`);
    this.situation = { cast, state, before: state, events: [], answers: [], written: 0, gap: 0, acknowledged: 0, hasBug: false };
    const seen = clusterNow();
    await this.until(() => picture.now() >= seen, pictureMax);
    this.show({ phase: 'ready', text: '' });
    return !this.isOver;
  }

  /** Shows a step. Those before it that have not happened yet happen now, so that it makes sense. */
  async goTo(at: number): Promise<void> {
    if (!this.situation) return;
    if (at < (shown.peek()?.running ?? 0)) this.cancelStep();
    while (!this.isOver && this.reached < at) {
      const next = this.reached;
      this.show({ at: next });
      if (!await this.step(next, true)) return;
    }
    if (this.isOver) return;
    this.show({ at });
    this.hold(at);
    if (at === this.reached && !this.tour.steps[at]?.act) void this.step(at, false);
  }

  /** Does for real what the step is about, and waits until it has been seen. */
  async step(at: number, isHurried: boolean): Promise<boolean> {
    const step = this.tour.steps[at];
    const view = shown.peek();
    // What takes too long can be tried again: the former attempt ends without a word.
    if (!step || !this.situation || this.isOver || (view?.running !== null && !(view?.running === at && view.isLate))) return false;
    if (view.phase === 'interrupted') return false;
    release();
    const attempt = ++this.attempt;
    const isOld = () => attempt !== this.attempt;
    this.events = [];
    this.answers = [];
    this.fatesBefore = this.fates('written');
    this.situation = { ...this.situation, acknowledged: writer.peek().lanes[0]?.tally.acknowledged ?? 0 };
    this.refresh(cluster.peek(), cluster.peek());
    const text = isHurried ? 'Running this step, because the next one depends on it…' : '';
    this.show({ phase: 'ready', running: at, text, command: '', isLate: false });
    const late = window.setTimeout(() => { if (!isOld()) this.show({ isLate: true }); }, (step.patience ?? 10) * 1000);
    try {
      await step.act?.(this.hands, this.situation);
      for (let repeats = 0; repeats < repeatsMax && await this.isMissed(step, isOld); repeats++) {
        this.show({ text: 'The step lost a race with the cluster. Healing it and trying again…' });
        await this.rewind();
        this.show({ text });
        await step.act?.(this.hands, this.situation);
      }
      let reached: ClusterState | null = null;
      const hasHappened = await this.until(() => {
        if (isOld()) return true;
        reached = reachedState(cluster.peek(), reached, (state) => step.until(this.refresh(state)));
        return reached !== null && isConsistent(this.refresh(reached).state);
      }, isHurried ? stepMax : Infinity);
      if (isOld()) return false;
      if (!hasHappened) {
        return this.fail(`“${step.title}” did not complete. ${step.help ?? ''}`);
      }
      const moment = this.situation;
      if (!isHurried) {
        if (!step.staysLive) pictureLimit.value = moment.state.t;
        await this.until(() => picture.now() >= moment.state.t, pictureMax);
        if (isOld() || this.isOver) return false;
      }
      this.moments[at] = moment;
      if (!isHurried) this.hold(at);
      const results = [...(shown.peek()?.results ?? [])];
      results[at] = resultOf(step, moment);
      this.show({ results, reached: Math.max(at + 1, this.reached), text: '' });
      return !this.isOver;
    } catch (error) {
      return isOld() ? false : this.fail(error instanceof Error ? error.message : String(error));
    } finally {
      clearTimeout(late);
      if (!isOld()) this.show({ running: null, command: '', isLate: false });
    }
  }

  async end(): Promise<void> {
    if (this.isOver) return;
    this.isOver = true;
    this.unlisten();
    release();
    if (this.isWriting) stopWriter();
    await this.heal().catch(sayError); // First, because a fault may be delaying the requests.
    await Promise.allSettled(this.inFlight);
    await this.heal().catch(sayError);
    await this.forget().catch(sayError);
    window.removeEventListener('pagehide', this.abandon);
  }

  /** The page is closing: there is no time to wait for responses. */
  private readonly abandon = (): void => {
    for (const { faultId } of this.ends) if (faultId) endFault(faultId).catch(() => {});
    abandonJoiner();
  };

  private async isMissed({ isMissed, until }: Step, isOld: () => boolean): Promise<boolean> {
    if (!isMissed) return false;
    const holds = (test: (situation: Situation) => boolean) => test(this.refresh(cluster.peek()));
    return await this.until(() => isOld() || holds(until) || holds(isMissed), stepMax) && !isOld() && holds(isMissed);
  }

  /** Ends the tour's faults, once its requests have failed, and gives the leadership back. */
  private async rewind(): Promise<void> {
    const to = this.situation?.cast.leader;
    await Promise.allSettled(this.inFlight);
    await this.hands.heal();
    await this.hands.whole();
    if (cluster.peek().leader?.name !== to) await this.track(() => ask('v1/leader', { method: 'POST', body: { to } }));
    await this.hands.until((state) => isWhole(state) && state.leader?.name === to);
    [this.events, this.answers] = [[], []];
    this.refresh(cluster.peek(), cluster.peek());
  }

  private hold(at: number): void {
    const moment = this.moments[at];
    if (!moment || this.tour.steps[at]?.staysLive) return release();
    held.value = moment;
    pictureLimit.value = moment.state.t;
  }

  private cancelStep(): void {
    this.attempt++;
    this.show({ running: null, command: '', isLate: false });
  }

  /** The remaining steps make no sense once a fault of the tour has been ended from outside. */
  private checkFaults(): void {
    const state = cluster.peek();
    for (const undo of this.ends) {
      const { node, kind } = undo;
      if (node) undo.faultId ??= state.activeFaults.find((fault) => fault.kind === kind && fault.nodes?.includes(node))?.id;
      const fault = state.faults.get(undo.faultId ?? '');
      if (!fault?.ended) continue;
      this.ends = this.ends.filter((other) => other !== undo);
      this.cancelStep();
      release();
      this.show({ phase: 'interrupted', text: `The tour’s fault (${fault.text}) was ended outside the tour at ${timeOfDay(fault.ended)}.` });
    }
  }

  private async forget(): Promise<void> {
    if (writer.peek().until === null) await writerRests();
    // To etcd's interface a key that is not there is nothing wrong.
    for (const key of this.keys) await ask('v3/kv/deleterange', { method: 'POST', body: { key: btoa(key) } });
  }

  private get reached(): number {
    return shown.peek()?.reached ?? 0;
  }

  private fail(text: string): false {
    if (!this.isOver) this.show({ phase: 'failed', text });
    return false;
  }

  private show(change: Partial<Shown>): void {
    const old = shown.peek();
    if (!this.isOver && old) shown.value = { ...old, ...change, situation: this.situation };
  }

  private refresh(state: ClusterState, before?: ClusterState): Situation {
    const old = this.situation as Situation;
    const now = performance.now();
    this.situation = {
      ...old, state, before: before ?? old.before, events: this.events, answers: this.answers,
      written: this.fates('written') - this.fatesBefore, gap: Math.max(0, ...writer.peek().lanes.map((lane) => lane.tally.gap(now))),
      isGapOpen: writer.peek().lanes.some((lane) => lane.tally.isGapOpen(now)),
    };
    return this.situation;
  }

  private fates(fate: Fate): number {
    return writer.peek().lanes.reduce((sum, lane) => sum + lane.tally.counts[fate], 0);
  }

  /** True when it became so in time; false when not, or when the tour was left. */
  private async until(isSo: () => boolean, max: number): Promise<boolean> {
    const end = performance.now() + max;
    while (!this.isOver && performance.now() < end) {
      if (isSo()) return true;
      await new Promise((resolve) => setTimeout(resolve, checkInterval));
    }
    return false;
  }

  private async heal(kind?: string): Promise<void> {
    const ends = this.ends.filter((one) => kind === undefined || one.kind === kind);
    for (const one of ends) {
      this.ends = this.ends.filter((other) => other !== one);
      await one.end();
    }
  }

  /** Lets `end` undo a request that is in flight. Never resolves once its step was cancelled, which stops the step. */
  private async track<T>(request: () => Promise<T>): Promise<T> {
    if (this.isOver) return new Promise(() => {});
    const { attempt } = this;
    const sent = request();
    this.inFlight.add(sent);
    const result = await sent.finally(() => this.inFlight.delete(sent));
    return this.isOver || attempt !== this.attempt ? new Promise(() => {}) : result;
  }

  private readonly hands: Hands = {
    fault: (request: FaultRequest) => this.track(async () => {
      const fault = await breakIt({ ...request, owner, seconds: request.seconds ?? faultSeconds });
      this.ends.push({ kind: request.kind, faultId: fault.id, end: () => endIfThere(fault.id) });
    }),
    partition: (groups) => this.track(async () => {
      // A partition replaces the previous one.
      this.ends = this.ends.filter((one) => one.kind !== 'partition');
      const fault = await split(groups.map((group) => [...group]), faultSeconds, owner);
      this.ends.push({ kind: 'partition', faultId: fault.id, end: () => endIfThere(fault.id) });
    }),
    node: (name: string, action: NodeAction) => this.track(async () => {
      const back = ({ stop: 'start', pause: 'resume', kill: 'restart' } as const)[action as 'stop'];
      await toNode(name, action, owner, back && faultSeconds);
      if (back) this.ends.push({ kind: action, node: name, end: () => toNode(name, back, owner) });
    }),
    heal: (kind) => this.track(() => this.heal(kind)),
    ask: (node, method, key, value) => this.track(async () => {
      if (value !== undefined) this.keys.add(key);
      const { attempt } = this;
      const answer = await send({ node, method, key, ...(value !== undefined && { value }) });
      // A late response belongs to an earlier step.
      if (attempt !== this.attempt) return answer;
      remember(answer);
      this.answers = [...this.answers, answer];
      return answer;
    }),
    write: (nodes) => {
      startWriter(nodes, 20);
      for (const node of nodes) this.keys.add(writerKey(node));
      this.isWriting = true;
    },
    fill: (node, entriesMax, isEnough) => {
      for (let lane = 0; lane < fillAtOnce; lane++) this.keys.add(fillKey(lane));
      const { attempt } = this;
      return this.track(() => fill(node, entriesMax, (entries) => {
        if (entries % 10 === 0) this.show({ text: `Writing: ${entries * fillBytes / 1024} KiB so far…` });
        return this.isOver || attempt !== this.attempt || isEnough();
      }));
    },
    join: async () => {
      if (!this.situation?.cast.hasOwner) return this.show({ command: joinLine(cluster.peek()) });
      const adding = addJoiner(owner);
      this.ends.push({ kind: 'join', end: () => adding.then(removeJoiner, () => {}) });
      await adding;
    },
    remove: removeNode,
    whole: async () => { await this.until(() => isWhole(cluster.peek()), wholeMax); },
    wait: (time) => this.track(() => new Promise((resolve) => setTimeout(resolve, time))),
    until: async (isSo) => { await this.until(() => isSo(cluster.peek()), stepMax); },
    now: () => cluster.peek(),
  };
}

/** It may have ended by itself meanwhile. */
async function endIfThere(id: string): Promise<void> {
  if (cluster.peek().faults.get(id)?.ended == null) await endFault(id);
}

function fillKey(lane: number): string {
  return `lab/fill/${lane}`;
}

async function fill(node: string, entriesMax: number, isEnough: (entries: number) => boolean): Promise<void> {
  const value = 'x'.repeat(fillBytes);
  let begun = 0;
  await Promise.all(Array.from({ length: fillAtOnce }, async (_, lane) => {
    while (begun++ < entriesMax && !isEnough(begun)) await send({ node, method: 'put', key: fillKey(lane), value });
  }));
}

/** The command that starts one more node beside those of this machine. */
export function joinLine(state: ClusterState): string {
  const urls = [...info.peek()?.nodes ?? [], ...state.members].map((member) => member.url).filter(Boolean).map((url) => new URL(url));
  const port = Math.max(...urls.map((url) => Number(url.port))) + 10;
  const name = `n${Math.max(0, ...state.members.map((member) => Number(/\d+$/.exec(member.name)?.[0] ?? 0))) + 1}`;
  return `kvorum serve --lab --name ${name} --data-dir ./${name} --listen-client-urls http://127.0.0.1:${port} --listen-peer-urls http://127.0.0.1:${port + 1} --join ${urls[0]?.origin ?? ''}`;
}

let current: Run | null = null;
/** Resolves when all earlier tours have cleaned up. */
let ended: Promise<unknown> = Promise.resolve();

/** Opens a tour at a step, and leaves the one before. */
export async function openTour(id: string, at: number): Promise<void> {
  const tour = tours.find((one) => one.id === id);
  if (!tour) return;
  if (current?.tour !== tour) {
    const left = leaveTour();
    const run = current = new Run(tour);
    try {
      await left;
      if (!await run.begin()) return;
    } catch (error) {
      const view = shown.peek();
      if (view && current === run) shown.value = { ...view, phase: 'failed', text: error instanceof Error ? error.message : String(error) };
      return;
    }
  }
  await current.goTo(Math.max(0, Math.min(at, tour.steps.length)));
}

export function doStep(): void {
  const view = shown.peek();
  if (view) void current?.step(view.at, false);
}

/** Heals what the tour did, and deletes what it wrote. */
export async function leaveTour(): Promise<void> {
  ended = Promise.allSettled([ended, current?.end()]);
  current = null;
  shown.value = null;
  await ended;
}

/** Begins anew; what comes before the step happens by itself. */
export async function restartTour(at = 0): Promise<void> {
  const tour = current?.tour;
  void leaveTour();
  if (tour) await openTour(tour.id, at);
}
