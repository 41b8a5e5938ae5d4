import { computed, signal } from '@preact/signals';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { useKeys } from '../../keys';
import { cluster, clusterNow, figures, figuresVersion, recent } from '../../live';
import { seriesOf, stepOf, type Points } from '../../recording/series';
import { dayAndTime, duration } from '../../recording/words';
import { remembered } from '../../remember';
import { connection } from '../../stream';
import { Button, Empty, Tabs } from '../../ui/parts';
import { byName } from '../cluster/layout';
import { isReading, recallLive } from '../time/source';
import { Chart } from './Chart';
import { describe, nameOfFigure, percentiles, rangeOf, say, shown, type Figure, type Percentile } from './figures';
import { FigureTable } from './FigureTable';
import { Findings } from './Findings';
import { whyNone, type Frame } from './frame';
import { NodeTable } from './NodeTable';
import { smoothed, smoothedPoints, stacked } from './smooth';
import { describeVersions } from './versions';
import './health.css';

const spans = [5, 15, 60, 360, 1440].map((minutes) => ({ value: String(minutes), text: duration(minutes * 60_000) }));
const span = remembered('health.minutes', '5', (value) => spans.some((one) => one.value === value));
const percentile = remembered<Percentile>('health.percentile', 'p99', (value) => percentiles.some((one) => one.value === value));
const isSmooth = remembered('health.smooth', true, (value) => typeof value === 'boolean');
const form = remembered<'charts' | 'table'>('health.form', 'charts', (value) => value === 'charts' || value === 'table');

export function Health(_: { rest: string[] }) {
  const frame = useFrame(Number(span.value) * 60_000);
  const [marked, mark] = useState<string | null>(null);
  const [looked, look] = useState<number | null>(null);
  usePast();
  useKeys('Health', [
    { key: 't', text: 'Charts or table', run: () => { form.value = form.value === 'charts' ? 'table' : 'charts'; } },
    { key: '+', text: 'Longer time range', run: () => turn(1) },
    { key: '-', text: 'Shorter time range', run: () => turn(-1) },
  ]);
  if (frame.nodes.length === 0) return <Empty title="Waiting for metrics"><p>Each node reports its metrics once a second.</p></Empty>;
  return (
    <div class="health">
      <h1 class="unseen">Health</h1>
      <Findings />
      <NodeTable />
      <p class="small soft">{describeVersions(frame.state.present.sort((a, b) => byName(a.name, b.name)))}</p>
      <div class="health-head">
        <Nodes frame={frame} marked={marked} onMark={mark} />
        <span class="push" />
        {isReading.value && <span class="small faint">{isReading.value}</span>}
        {form.value === 'charts' && (
          <Button
            pressed={isSmooth.value} label={`Smooth: average rates and latencies over ${duration(smoothedPoints * stepOf(frame.to - frame.from))}`}
            onClick={() => { isSmooth.value = !isSmooth.value; }}
          >
            Smooth
          </Button>
        )}
        <Tabs label="Time range" tabs={spans} value={span.value} onChange={(value) => { span.value = value; look(null); }} />
        <Tabs label="Show as" tabs={[{ value: 'charts', text: 'Charts' }, { value: 'table', text: 'Table' }]} value={form.value} onChange={(value) => { form.value = value; }} />
      </div>
      {form.value === 'table' ? <FigureTable frame={frame} /> : (
        <div class="charts" onMouseLeave={() => look(null)}>
          {shown.filter((figure) => !figure.isTableOnly).map((figure) => (
            <Card key={figure.title} figure={figure} frame={frame} marked={marked} looked={looked} onLook={look} />
          ))}
        </div>
      )}
      <Elections frame={frame} />
    </div>
  );
}

function turn(by: number): void {
  const next = spans[spans.findIndex((one) => one.value === span.value) + by];
  if (next) span.value = next.value;
}

/** Rises when figures of the past have come, which are drawn at once. */
const past = signal(0);
/** Redraws at once what would otherwise contradict the table of nodes. */
const topology = computed(() => cluster.value.present.map((node) => `${node.name} ${node.up} ${node.role}`).join());
const hasFigures = computed(() => figuresVersion.value > 0);

/** What the nodes recorded before the page was open, or while it slept. */
function usePast(): void {
  const isOpen = connection.value.is === 'open';
  useEffect(() => {
    if (!isOpen) return;
    void recallLive().then(() => {
      figures.merge(seriesOf(recent));
      past.value++;
    });
  }, [isOpen]);
}

/** The time that is shown. It moves on when there is a new point to draw, and not between. */
function useFrame(length: number): Frame {
  const step = stepOf(length);
  const [to, setTo] = useState(() => Math.floor(clusterNow() / step) * step);
  const fresh = `${hasFigures.value} ${past.value} ${topology.value}`;
  useEffect(() => {
    const move = () => { if (!document.hidden) setTo(Math.floor(clusterNow() / step) * step); };
    move();
    const timer = setInterval(move, Math.min(step, 10_000));
    return () => clearInterval(timer);
  }, [step, fresh]);
  return useMemo(() => {
    const state = cluster.peek();
    return {
      nodes: figures.nodeNames.filter((name) => state.presentNames.includes(name)).sort(byName), from: to - length, to, span: `the last ${duration(length)}`,
      elections: figures.leaderChanges(to - length, to), state,
    };
  }, [to, length, fresh]);
}

/** By its place among all nodes, with or without metrics, so that it keeps its colour when another one is missing. */
function colorOf(frame: Frame, node: string): number {
  return [...frame.state.nodes.keys()].sort(byName).indexOf(node) % 9;
}

/** Names and colours of all charts; pointing at one makes its lines stand out. */
function Nodes({ frame, marked, onMark }: { frame: Frame; marked: string | null; onMark: (node: string | null) => void }) {
  return (
    <ul class="plain node-keys" aria-label="Nodes">
      {frame.nodes.map((name) => {
        const node = frame.state.nodes.get(name);
        return (
          <li key={name}>
            <button
              type="button" class="button quiet" aria-pressed={marked === name} title={`Highlight ${name} in all charts`}
              onClick={() => onMark(marked === name ? null : name)}
            >
              <i class={`swatch node-${colorOf(frame, name)}`} />{name}
              <span class="soft">{node?.isUnknown ? 'unknown' : !node?.up ? 'unreachable' : node.role === 'leader' ? 'leader' : ''}</span>
            </button>
          </li>
        );
      })}
    </ul>
  );
}

interface CardProps {
  figure: Figure;
  frame: Frame;
  marked: string | null;
  looked: number | null;
  onLook: (index: number | null) => void;
}

function Card({ figure, frame, marked, looked, onLook }: CardProps) {
  const name = nameOfFigure(figure, percentile.value);
  const { nodes, from, to } = frame;
  const points: Points = useMemo(() => figures.points(nodes, name, from, to), [frame, name]);
  const drawn = useMemo(() => {
    const known = figure.hasSum ? figures.whereComplete(nodes, points.y, from, to) : points.y;
    const lines = isSmooth.value && (figure.unit === 'perSecond' || figure.unit === 'ms') ? known.map(smoothed) : known;
    return { x: points.x, y: figure.hasSum ? stacked(lines).toReversed() : lines };
  }, [points, isSmooth.value]);
  const order = figure.hasSum ? nodes.toReversed() : nodes;
  const isPicking = looked !== null || marked !== null;
  const latest = (node: string) => frame.state.nodes.get(node)?.up ? figures.latest(node, name, clusterNow()) : null;
  const values = points.y.map((line, index) => looked === null ? latest(nodes[index] as string) : line[looked] ?? null);
  const sum = figure.hasSum && values.some((one) => one !== null) ? values.reduce<number>((all, one) => all + (one ?? 0), 0) : null;
  const hasPercentiles = typeof figure.figure !== 'string';
  return (
    <section class="panel card" aria-label={figure.title}>
      <header>
        <h2 title={figure.hint}>{figure.title}</h2>
        {sum !== null && (sum > 0 || !values.includes(null)) && <span class="sum">{values.includes(null) && 'at least '}{say(sum, figure.unit)}</span>}
        <span class="push" />
        {looked !== null && <span class="small faint">{dayAndTime((points.x[looked] ?? 0) * 1000)}</span>}
        {hasPercentiles && looked === null && <PercentileChoice />}
      </header>
      <Chart
        points={drawn} isStacked={figure.hasSum} colors={order.map((node) => colorOf(frame, node))} unit={figure.unit} from={from} to={to} elections={frame.elections}
        marked={marked === null ? -1 : order.indexOf(marked)} looked={looked} onLook={onLook}
        label={describe(hasPercentiles ? `${figure.title}, ${percentile.value}` : figure.title, figure.unit, nodes, points.y, frame.span)}
      />
      {isPicking && (
        <dl class="now">
          {nodes.map((node, index) => {
            const value = values[index] ?? null;
            return (
              <div key={node} class={marked !== null && marked !== node ? 'dim' : ''}>
                <dt><i class={`swatch node-${colorOf(frame, node)}`} />{node}</dt>
                <dd>{value === null ? <span class="faint">{looked === null ? whyNone(figure, frame, node) : '–'}</span> : say(value, figure.unit)}</dd>
              </div>
            );
          })}
        </dl>
      )}
      {!isPicking && <p class="now soft">{overview(figure, nodes, values)}</p>}
    </section>
  );
}

/** The current values in one line; pointing at a chart shows each node's. */
function overview(figure: Figure, nodes: readonly string[], values: readonly (number | null)[]): string {
  const range = rangeOf(values);
  if (!range) return 'No current data';
  const [lowest, highest] = [say(range.lowest, figure.unit), say(range.highest, figure.unit)];
  const known = values.filter((value) => value !== null).length;
  if (lowest === highest && known > 1) return `${highest} on each of ${known} nodes`;
  return `${known > 1 ? 'Highest now: ' : ''}${highest} on ${nodes[values.indexOf(range.highest)]}`;
}

function PercentileChoice() {
  return (
    <span class="percentiles" role="group" aria-label="Percentile">
      {percentiles.map((one) => (
        <button
          key={one.value} type="button" aria-pressed={percentile.value === one.value} title={one.words}
          onClick={() => { percentile.value = one.value; }}
        >
          {one.text}
        </button>
      ))}
    </span>
  );
}

function Elections({ frame }: { frame: Frame }) {
  const { elections } = frame;
  const span = figures.from > frame.from ? `the time since ${dayAndTime(figures.from)}, where the nodes' records begin` : frame.span;
  const last = elections.at(-1);
  return (
    <p class="small soft elections">
      {last
        ? <><i class="dash" /> {elections.length === 1 ? 'One leader change' : `${elections.length} leader changes`} in {span}. The latest was at {dayAndTime(last.t)}, when {last.node} won term {last.term}.</>
        : <>No leader change in {span}.</>}
    </p>
  );
}
