import type { FigureName } from '../../recording/series';

export type Unit = 'perSecond' | 'ms' | 'entries' | 'bytes' | 'cores';

export interface Figure {
  title: string;
  unit: Unit;
  /** One line for each node, or one for each node and percentile to choose from. */
  figure: FigureName | Record<Percentile, FigureName>;
  /** Why a node has no line, where that is not because nobody hears of it. */
  none?: string;
  /** Adding up the nodes makes sense. */
  hasSum?: boolean;
  /** It rarely changes, so a chart would be flat. */
  isTableOnly?: boolean;
  hint: string;
}

export type Percentile = 'p50' | 'p90' | 'p99';

export const percentiles: { value: Percentile; text: string; words: string }[] = [
  { value: 'p50', text: 'p50', words: 'The median' },
  { value: 'p90', text: 'p90', words: '90th percentile: 9 in 10 are faster' },
  { value: 'p99', text: 'p99', words: '99th percentile: 99 in 100 are faster' },
];

export const shown: Figure[] = [
  { title: 'Writes', unit: 'perSecond', figure: 'writes', hasSum: true, hint: 'Completed writes, stacked by the node that received them.' },
  { title: 'Reads', unit: 'perSecond', figure: 'reads', hasSum: true, hint: 'Linearizable reads, stacked by the node that served them.' },
  {
    title: 'Write latency', unit: 'ms', figure: { p50: 'write50', p90: 'write90', p99: 'write99' }, none: 'no writes',
    hint: 'From the request until a majority has it on disk and it is applied.',
  },
  { title: 'Read latency', unit: 'ms', figure: { p50: 'read50', p90: 'read90', p99: 'read99' }, none: 'no reads', hint: 'Includes confirming the leader with a majority.' },
  {
    title: 'Sync latency', unit: 'ms', figure: { p50: 'sync50', p90: 'sync90', p99: 'sync99' }, none: 'no syncs',
    hint: 'How long it takes to make the log durable. Every write waits for this on a majority.',
  },
  { title: 'Replication lag (entries)', unit: 'entries', figure: 'behind', none: 'leads', hint: 'Committed entries that a follower has not applied yet.' },
  { title: 'Store', unit: 'bytes', figure: 'store', hint: 'All keys and values, with the history that is not compacted, as in “kvorum status”. Space that the engine holds unused is left out.' },
  { title: 'Log length (entries)', unit: 'entries', figure: 'entries', hint: 'Entries that have not been compacted into a snapshot.' },
  { title: 'Log files', unit: 'bytes', figure: 'log', isTableOnly: true, hint: 'Disk space of the write-ahead log. Its files are preallocated.' },
  { title: 'Memory', unit: 'bytes', figure: 'memory', hint: 'The resident memory of the process.' },
];

export function nameOfFigure(figure: Figure, percentile: Percentile): FigureName {
  return typeof figure.figure === 'string' ? figure.figure : figure.figure[percentile];
}

const three = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });

/** "1,204", "0.35", "12.5": three digits, and never fewer than a whole number has. */
function digits(value: number): string {
  return value >= 100 ? whole.format(value) : three.format(value);
}

const sizes = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** A value with its unit, short enough to stand beside a chart. */
export function say(value: number, unit: Unit): string {
  switch (unit) {
    case 'perSecond': return `${digits(Math.round(value * 10) / 10)}/s`;
    case 'ms': return value >= 1000 ? `${digits(value / 1000)} s` : `${digits(value)} ms`;
    case 'entries': return whole.format(value);
    case 'cores': return `${digits(value * 100)} %`;
    case 'bytes': {
      const step = Math.min(sizes.length - 1, Math.max(0, Math.floor(Math.log2(Math.max(1, value)) / 10)));
      return `${digits(value / 1024 ** step)} ${sizes[step]}`;
    }
  }
}

/** Steps of an axis that are round in the unit. */
export function axisSteps(unit: Unit): number[] {
  if (unit === 'bytes') return Array.from({ length: 42 }, (_, index) => 2 ** index);
  const least = unit === 'entries' ? 0 : unit === 'ms' ? -2 : -1;
  return Array.from({ length: 12 }, (_, index) => 10 ** (index + least)).flatMap((ten) => [ten, 2 * ten, 5 * ten]);
}

export interface Range {
  lowest: number;
  highest: number;
}

export function rangeOf(values: readonly (number | null)[]): Range | null {
  let range: Range | null = null;
  for (const value of values) {
    if (value === null) continue;
    if (!range) range = { lowest: value, highest: value };
    else if (value < range.lowest) range.lowest = value;
    else if (value > range.highest) range.highest = value;
  }
  return range;
}

/** A chart in a sentence, for who does not see it. */
export function describe(title: string, unit: Unit, nodes: readonly string[], lines: readonly (readonly (number | null)[])[], span: string): string {
  const parts = nodes.map((node, index) => {
    const range = rangeOf(lines[index] ?? []);
    return range ? `${node} between ${say(range.lowest, unit)} and ${say(range.highest, unit)}` : `${node} no data`;
  });
  return `${title}, ${span}: ${parts.join('; ')}.`;
}
