import type { ComponentChildren, TargetedPointerEvent } from 'preact';
import { useMemo, useRef, useState } from 'preact/hooks';
import { useKeys } from '../../keys';
import type { ClusterState } from '../../recording/cluster';
import type { Layout } from '../cluster/layout';
import { byName } from '../cluster/layout';
import type { Player } from '../cluster/player';
import { Stage, type Selection } from '../cluster/Stage';
import { doPartition } from './deeds';
import { groupsOf, islandAt, islandLayout, isSame, moved, nextGroup, type Groups, type IslandLayout } from './groups';

interface Drag {
  name: string;
  x: number;
  y: number;
  /** The island below the pointer. */
  over: number;
}

/** Less than this is a click. */
const dragMin = 6;

/** The cluster on islands: whoever stands on another one cannot be heard. Nodes are dragged from one to the other. */
export function Board({ state, player, selected, onSelect, canBreak, children }: {
  state: ClusterState; player: Player; selected: Selection; onSelect: (selection: Selection) => void; canBreak: boolean;
  children?: ComponentChildren;
}) {
  const names = state.presentNames.sort(byName);
  const groups = groupsOf(state, names);
  const key = JSON.stringify(groups);
  const [drag, setDrag] = useState<Drag | null>(null);
  const hasDragged = useRef(false);
  const layout = useRef<IslandLayout | null>(null);

  const arrange = useMemo(() => (_: readonly string[], width: number, height: number): Layout => {
    const made = islandLayout(JSON.parse(key) as string[][], canBreak ? names.length : 0, width, height);
    layout.current = made;
    const held = drag && made.places.get(drag.name);
    if (!drag || !held) return made;
    return { ...made, dragged: drag.name, places: new Map(made.places).set(drag.name, { ...held, x: drag.x, y: drag.y }) };
  }, [key, drag, canBreak]);

  const put = (name: string, to: number) => putInto(groups, name, to);

  const grab = (name: string, event: TargetedPointerEvent<SVGGElement>) => {
    const frame = event.currentTarget.closest('.stage')?.getBoundingClientRect();
    if (!frame || event.button !== 0) return;
    const [startX, startY] = [event.clientX, event.clientY];
    hasDragged.current = false;
    const at = (move: PointerEvent): Drag => {
      const [x, y] = [move.clientX - frame.left, move.clientY - frame.top];
      return { name, x, y, over: layout.current ? islandAt(layout.current, x, y) : -1 };
    };
    const move = (moving: PointerEvent) => {
      if (!hasDragged.current && Math.hypot(moving.clientX - startX, moving.clientY - startY) < dragMin) return;
      hasDragged.current = true;
      setDrag(at(moving));
    };
    const end = (ending: PointerEvent) => {
      window.removeEventListener('pointermove', move);
      window.removeEventListener('pointerup', end);
      window.removeEventListener('pointercancel', end);
      setDrag(null);
      if (!hasDragged.current || ending.type === 'pointercancel') return;
      const { over } = at(ending);
      if (over >= 0) put(name, over);
    };
    window.addEventListener('pointermove', move);
    window.addEventListener('pointerup', end);
    window.addEventListener('pointercancel', end);
  };

  useKeys('Selected node', !canBreak ? [] : [
    { key: 'g', text: 'Move to the next group', run: () => withChosen((name) => put(name, nextGroup(groups, name))) },
  ]);
  const withChosen = (run: (name: string) => void) => {
    const focused = document.activeElement?.getAttribute('data-node');
    const name = focused ?? (selected && 'node' in selected ? selected.node : null);
    if (name && names.includes(name)) run(name);
  };

  return (
    <Stage
      state={state} player={player} selected={selected} arrange={arrange} onGrab={canBreak ? grab : undefined}
      onSelect={(selection) => {
        // The click that ends a drag chooses nothing.
        if (!hasDragged.current) onSelect(selection);
        hasDragged.current = false;
      }}
      below={(shown) => <Islands layout={shown as IslandLayout} state={state} drag={drag} />}
    >
      {children}
    </Stage>
  );
}

function putInto(groups: Groups, name: string, to: number): void {
  const next = moved(groups, name, to);
  if (!isSame(next, groups)) void doPartition(next);
}

/** The same as dragging, for a chosen node. */
export function GroupChoice({ state, name }: { state: ClusterState; name: string }) {
  const groups = groupsOf(state, state.presentNames.sort(byName));
  const own = groups.findIndex((group) => group.includes(name));
  const isAlone = groups[own]?.length === 1;
  return (
    <div class="field group-choice">
      <span class="label">{name} can reach</span>
      <div class="nodes" role="group" aria-label={`Nodes that ${name} can reach`}>
        {groups.map((group, index) => {
          const others = group.filter((one) => one !== name);
          return (
            <button key={group.join()} type="button" aria-pressed={index === own} onClick={() => putInto(groups, name, index)}>
              {others.length > 0 ? others.join(', ') : 'nobody'}
            </button>
          );
        })}
        {!isAlone && <button type="button" aria-pressed={false} onClick={() => putInto(groups, name, groups.length)}>nobody</button>}
      </div>
    </div>
  );
}

function Islands({ layout, state, drag }: { layout: IslandLayout; state: ClusterState; drag: Drag | null }) {
  const voters = state.members.filter((member) => member.kind === 'voter').map((member) => member.name);
  const isSplit = layout.islands.filter((one) => one.names.length > 0).length > 1;
  return (
    <g class="islands">
      {layout.islands.map((one, index) => {
        if (one.width <= 0 || one.height <= 0) return null;
        const isFree = one.names.length === 0;
        const count = one.names.filter((name) => voters.includes(name)).length;
        const hasMajority = count > voters.length / 2;
        return (
          <g key={index} class={`island${isFree ? ' free' : ''}${drag?.over === index ? ' over' : ''}`}>
            <rect x={one.x} y={one.y} width={one.width} height={one.height} rx="12" />
            {isFree && drag?.over !== index && <Words x={one.x + one.width / 2} y={one.y + one.height / 2} lines={one.height < 80 ? ['Drop a node here to cut it off'] : ['Drag a', 'node here', 'to cut it off']} />}
            {!isFree && isSplit && (
              <text x={one.x + 12} y={one.y + 19} class={hasMajority ? 'majority' : ''}>
                {hasMajority ? 'Majority' : 'No majority'}
                <tspan {...layout.isTall && { x: one.x + 12, dy: 15 }}> {count} of {voters.length}</tspan>
              </text>
            )}
          </g>
        );
      })}
    </g>
  );
}

function Words({ x, y, lines }: { x: number; y: number; lines: string[] }) {
  return (
    <text class="invitation" text-anchor="middle">
      {lines.map((line, index) => <tspan key={line} x={x} y={y + 4 + (index - (lines.length - 1) / 2) * 16}>{line}</tspan>)}
    </text>
  );
}
