import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { knowsCommit, type ClusterState } from '../../recording/cluster';
import type { LogCell } from '../../recording/format';
import type { Recording } from '../../recording/recording';
import { count } from '../../recording/words';
import { Button } from '../../ui/parts';
import { Terms } from '../../ui/Terms';
import { linesOf } from './entryLines';
import { FollowWrite, type Followed } from './FollowWrite';
import { logWindow, newestIndex, oldestIndex, type Cell, type LogRow } from './logWindow';
import './log.css';

const columnWidth = 66;
const phoneColumnWidth = 58;

/** The newest entries of each node's log, side by side. Follows the newest one until somebody scrolls back. */
export function LogTable({ state, recording, isCompact = false, onSelect, before, focus }: {
  state: ClusterState; recording: Recording; isCompact?: boolean; onSelect?: (node: string) => void;
  /** Entries of this earlier state that were replaced are shown struck through. */
  before?: ClusterState;
  /** An index to scroll to. */
  focus?: number;
}) {
  const box = useRef<HTMLDivElement>(null);
  const [columns, setColumns] = useState(12);
  const [held, setHeld] = useState<number | null>(null);
  const [followed, follow] = useState<Followed | null>(null);
  useLayoutEffect(() => {
    const element = box.current;
    if (!element) return;
    const observer = new ResizeObserver(() => {
      const [head, column] = element.clientWidth < 520 ? [92, phoneColumnWidth] : [170, columnWidth];
      setColumns(Math.max(3, Math.floor((element.clientWidth - head) / column)));
    });
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  useEffect(() => setHeld(focus === undefined ? null : focus + Math.floor(columns / 2)), [focus, focus === undefined || columns]);
  // One column is free: there the next entry will be.
  const newest = newestIndex(state) + 1;
  const lowest = Math.min(newest, oldestIndex(state) + columns - 1, focus ?? Infinity);
  const edge = Math.max(columns, held === null ? newest : Math.max(lowest, Math.min(held, newest)));
  const move = (by: number) => {
    const next = Math.max(lowest, edge + by);
    setHeld(next >= newest ? null : next);
  };
  const turn = useRef(move);
  turn.current = move;
  useEffect(() => {
    const element = box.current;
    const wheel = (event: WheelEvent) => {
      const by = Math.abs(event.deltaX) > Math.abs(event.deltaY) ? event.deltaX : event.shiftKey ? event.deltaY : 0;
      if (by === 0) return;
      event.preventDefault();
      turn.current(Math.sign(by) * Math.max(1, Math.round(Math.abs(by) / columnWidth)));
    };
    element?.addEventListener('wheel', wheel, { passive: false });
    return () => element?.removeEventListener('wheel', wheel);
  }, []);
  const rows = logWindow(state, columns, edge);
  const entries = (rows[0]?.cells ?? []).map((_, column) => newestAt(rows, column));
  return (
    <section class={`panel logs${isCompact ? ' compact' : ''}`}>
      <header>
        <h2 title="Each colour is a term">Logs</h2>
        <Legend />
        <span class="push" />
        <Button
          look="quiet" disabled={!entries.some(Boolean)} label="Follow a write: the newest shown. Select any entry to follow that one."
          onClick={() => follow(entries.findLast(Boolean) ?? null)}
        >
          Follow a write
        </Button>
        {held !== null && <Button look="quiet" icon="now" onClick={() => setHeld(null)}>Newest</Button>}
        <Button look="quiet" icon="back" label="Older entries" disabled={edge <= lowest} onClick={() => move(-columns + 1)} />
        <Button look="quiet" icon="forward" label="Newer entries" disabled={held === null} onClick={() => move(columns - 1)} />
      </header>
      <div
        ref={box} class="log-box" tabIndex={0} data-arrows role="region" aria-label="Log entries; arrow keys scroll"
        onKeyDown={(event) => {
          const by = { ArrowLeft: -1, ArrowRight: 1, PageUp: -columns + 1, PageDown: columns - 1, Home: -Infinity, End: Infinity }[event.key];
          if (by === undefined || event.target !== event.currentTarget) return;
          event.preventDefault();
          move(by);
        }}
      >
        <table class="log">
          <thead>
            <tr>
              <th scope="col"><span class="unseen">Node</span></th>
              {rows[0]?.cells.map((cell, column) => <th scope="col" key={column}>{count(cell.index)}</th>)}
            </tr>
          </thead>
          <tbody>
            {rows.map((row) => <Row key={row.node.name} row={row} former={before?.nodes.get(row.node.name)?.log} onSelect={onSelect} onFollow={follow} />)}
          </tbody>
        </table>
      </div>
      {followed && <FollowWrite entry={followed} recording={recording} members={state.presentNames} onChange={follow} />}
    </section>
  );
}

/** Logs can disagree in a column; the entry of the newest term counts. */
function newestAt(rows: readonly LogRow[], column: number): Cell | undefined {
  return rows.flatMap((row) => row.cells[column] ?? []).filter((cell) => cell.term > 0).sort((a, b) => b.term - a.term)[0];
}

function Row({ row, former, onSelect, onFollow }: {
  row: LogRow; former?: readonly LogCell[]; onSelect?: (node: string) => void; onFollow: (entry: Followed) => void;
}) {
  const { node } = row;
  return (
    <tr class={node.up && node.role !== 'stopped' ? '' : 'away'}>
      <th scope="row">
        <button type="button" onClick={() => onSelect?.(node.name)}>
          <span class={`dot ${node.up ? node.role : 'away'}`} />
          <span class="who cut" title={node.name}>{node.name}</span>
          {knowsCommit(node)
            ? <span class="upto" title="Commit index, plus uncommitted entries">{count(node.commit)}{node.last > node.commit && <i> +{count(node.last - node.commit)}</i>}</span>
            : <span class="upto" title="Its commit index is not known yet">?</span>}
        </button>
      </th>
      {row.cells.map((cell, column) => (
        <td key={column} class={markOf(row, cell)} onClick={() => { if (cell.term > 0) onFollow(cell); }}>
          <Entry cell={cell} replaced={former?.find(([index, term]) => index === cell.index && cell.term > 0 && term !== cell.term)} />
        </td>
      ))}
    </tr>
  );
}

/** What the leader knows, at the bottom edge: a dot up to where the logs agree, an arrow where it sends on. */
function markOf(row: LogRow, cell: Cell): string {
  return `${row.match === cell.index ? 'match' : ''} ${row.next === cell.index ? 'next' : ''}`;
}

function Entry({ cell, replaced }: { cell: Cell; replaced?: LogCell }) {
  if (cell.kind === 'none') return <span class="entry none" />;
  if (cell.kind === 'unknown') return <span class="entry unknown" title={`Entry ${cell.index}: not in the recording`}>·</span>;
  if (cell.kind === 'snapshot') return <span class="entry snapshot" title={`Entry ${cell.index}: in the snapshot`} />;
  const state = cell.kind === 'committed' ? 'committed' : 'not committed';
  const [above, below] = linesOf(cell);
  return (
    <span class={`entry ${cell.kind} term-${cell.term % 6}`} title={`Entry ${cell.index}, term ${cell.term}, ${state}: ${cell.text}`}>
      {replaced ? <small><del>{linesOf({ ...cell, term: replaced[1], text: replaced[2] })[1]}</del></small> : above && <small>{above}</small>}
      <b class={above ? '' : 'words'}>{below}</b>
      <span class="unseen">, term {cell.term}, {state}</span>
    </span>
  );
}

function Legend() {
  return (
    <ul class="plain legend small" aria-label="Marks">
      <li><span class="entry committed" /> <Terms text="committed" /></li>
      <li><span class="entry open" /> uncommitted</li>
      <li><span class="entry unknown" /> not recorded</li>
      <li><span class="entry snapshot" /> <Terms text="snapshot" /></li>
      <li title="The last entry that the leader knows this node has"><span class="mark">●</span> match index</li>
      <li title="The entry that the leader sends next"><span class="mark">▲</span> next index</li>
    </ul>
  );
}
