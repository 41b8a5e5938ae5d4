import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import type { LeaderChange, Points } from '../../recording/series';
import { color, isDark } from '../../theme';
import { axisSteps, say, type Unit } from './figures';

const height = 132;
const axisFont = '11px Inter, system-ui, sans-serif';

export interface ChartProps {
  points: Points;
  /** Index of each line's colour. */
  colors: readonly number[];
  unit: Unit;
  /**
   * The lines are running totals, and the areas between them are filled. The top line comes first, so that where a node
   * adds nothing, the line of the node below covers its own.
   */
  isStacked?: boolean;
  label: string;
  from: number;
  to: number;
  elections: readonly LeaderChange[];
  /** The line that stands out; -1 for none. */
  marked: number;
  /** The point that somebody looks at, in all charts the same. */
  looked: number | null;
  onLook: (index: number | null) => void;
}

export function Chart(props: ChartProps) {
  const { points, colors, unit, label, marked, looked, onLook } = props;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const now = useRef(props);
  now.current = props;
  const dark = isDark.value;
  const lines = colors.join();

  useEffect(() => {
    const element = box.current as HTMLDivElement;
    const chart = new uPlot(optionsOf(element.clientWidth, unit, now), [now.current.points.x, ...now.current.points.y] as uPlot.AlignedData, element);
    plot.current = chart;
    const observer = new ResizeObserver(() => {
      if (element.clientWidth !== chart.width) chart.setSize({ width: element.clientWidth, height });
    });
    observer.observe(element);
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [lines, unit, dark]);
  useEffect(() => { plot.current?.setData([points.x, ...points.y] as uPlot.AlignedData); }, [points]);
  useEffect(() => { plot.current?.setSeries(marked < 0 ? null : marked + 1, { focus: true }); }, [marked, lines, unit, dark]);
  useEffect(() => {
    const chart = plot.current;
    if (!chart || chart.cursor.idx === looked) return;
    const x = looked === null ? undefined : points.x[looked];
    chart.setCursor({ left: x === undefined ? -10 : chart.valToPos(x, 'x'), top: 0 }, false);
  }, [looked, points]);

  return (
    <div
      class="chart" ref={box} role="img" aria-label={label} tabIndex={0} data-arrows
      onKeyDown={(event) => {
        const last = points.x.length - 1;
        const next = { ArrowLeft: (looked ?? last + 1) - 1, ArrowRight: (looked ?? last) + 1, Home: 0, End: last, Escape: null }[event.key];
        if (next === undefined || (next === null && looked === null)) return;
        event.preventDefault();
        onLook(next === null ? null : Math.max(0, Math.min(last, next)));
      }}
    />
  );
}

function optionsOf(width: number, unit: Unit, now: { current: ChartProps }): uPlot.Options {
  const [ink, line] = [color('ink-faint'), color('line')];
  const axis: uPlot.Axis = { font: axisFont, stroke: ink, ticks: { show: false }, grid: { stroke: line, width: 1 } };
  return {
    width, height, padding: [8, 16, 0, 0], legend: { show: false }, focus: { alpha: 0.18 },
    cursor: { y: false, points: { size: 6 }, drag: { x: false, y: false }, focus: { prox: -1 } },
    scales: {
      x: { time: true, range: () => [now.current.from / 1000, now.current.to / 1000] },
      y: { range: (_, _lowest, highest) => [0, highest > 0 ? Math.max(highest, axisSteps(unit)[0] ?? 0) * 1.1 : 1] },
    },
    axes: [
      { ...axis, size: 26, gap: 8, space: 50, grid: { show: false }, values: (_, times) => times.map(timeOfDay) },
      { ...axis, size: 58, gap: 4, space: 34, incrs: axisSteps(unit), values: (_, values) => values.map((value) => value === 0 ? '0' : say(value, unit)) },
    ],
    series: [
      {},
      ...now.current.colors.map((index): uPlot.Series => ({
        stroke: color(`node-${index % 9}`), width: 1.5, spanGaps: false,
        fill: now.current.isStacked ? `${color(`node-${index % 9}`)}55` : undefined,
        // A single value between gaps has no line to be seen by.
        points: { show: () => false, size: 3.5, filter: (chart, line) => lonely(chart.data[line] as (number | null)[]) },
      })),
    ],
    bands: now.current.isStacked ? now.current.colors.slice(1).map((_, above) => ({ series: [above + 1, above + 2] })) : [],
    hooks: {
      setCursor: [(chart) => now.current.onLook(chart.cursor.idx ?? null)],
      drawClear: [(chart) => drawElections(chart, now.current.elections)],
    },
  };
}

export function lonely(values: readonly (number | null)[]): number[] {
  return values.flatMap((value, index) => value !== null && values[index - 1] == null && values[index + 1] == null ? [index] : []);
}

/** What changes at an election is seen best with the election beside it. */
function drawElections(chart: uPlot, elections: readonly LeaderChange[]): void {
  const { ctx, bbox } = chart;
  ctx.save();
  ctx.strokeStyle = color('candidate');
  ctx.lineWidth = devicePixelRatio;
  ctx.setLineDash([3 * devicePixelRatio, 3 * devicePixelRatio]);
  for (const { t } of elections) {
    const x = Math.round(chart.valToPos(t / 1000, 'x', true)) + 0.5;
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
  }
  ctx.restore();
}

function timeOfDay(seconds: number): string {
  const date = new Date(seconds * 1000);
  const two = (value: number) => String(value).padStart(2, '0');
  const time = `${two(date.getHours())}:${two(date.getMinutes())}`;
  return date.getSeconds() === 0 ? time : `${time}:${two(date.getSeconds())}`;
}
