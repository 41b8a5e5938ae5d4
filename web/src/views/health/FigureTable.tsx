import { clusterNow, figures } from '../../live';
import { Table } from '../../ui/parts';
import { nameOfFigure, percentiles, rangeOf, say, shown, type Figure, type Percentile } from './figures';
import { whyNone, type Frame } from './frame';

interface Line {
  title: string;
  figure: Figure;
  percentile: Percentile;
}

const lines: Line[] = shown.flatMap((figure) => typeof figure.figure === 'string'
  ? [{ title: figure.title, figure, percentile: 'p50' as const }]
  : percentiles.map(({ value }) => ({ title: `${figure.title}, ${value}`, figure, percentile: value })));

/** The same figures in words: of each node what it is now, and between what it was. */
export function FigureTable({ frame }: { frame: Frame }) {
  return (
    <section class="panel">
      <Table
        caption={`Metrics of each node: the current value, and the range in ${frame.span}`} rows={lines} keyOf={(line) => line.title}
        columns={[
          { title: 'Metric', cell: (line) => <span title={line.figure.hint}>{line.title}</span> },
          ...frame.nodes.map((node) => ({ title: node, isNumber: true, cell: (line: Line) => <Cell line={line} node={node} frame={frame} /> })),
        ]}
      />
    </section>
  );
}

function Cell({ line, node, frame }: { line: Line; node: string; frame: Frame }) {
  const { figure } = line;
  const name = nameOfFigure(figure, line.percentile);
  const now = frame.state.nodes.get(node)?.up ? figures.latest(node, name, clusterNow()) : null;
  const range = rangeOf(figures.points([node], name, frame.from, frame.to).y[0] ?? []);
  return (
    <>
      {now === null ? <span class="faint">{whyNone(figure, frame, node)}</span> : <b>{say(now, figure.unit)}</b>}
      <br />
      <span class="small faint">{range ? `${say(range.lowest, figure.unit)} – ${say(range.highest, figure.unit)}` : ' '}</span>
    </>
  );
}
