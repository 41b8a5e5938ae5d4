import type { ComponentChildren, TargetedPointerEvent } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { ClusterState, NodeState } from '../../recording/cluster';
import type { MessageEvent } from '../../recording/format';
import { linkTroubles } from '../../recording/faults';
import { isDark } from '../../theme';
import { Flights } from './flight';
import { useGlide } from './glide';
import { byName, onLink, ringLayout, type Layout } from './layout';
import { LinkView } from './LinkView';
import { NodeView } from './NodeView';
import { drawFrame, palette, type Drawn } from './paint';
import type { Player } from './player';
import './stage.css';

/** How long a message is on its way in the picture, in real milliseconds. */
export const flightSpan = 380;
const reach = 16;
/**
 * Milliseconds until the next frame is asked for: 30 a second look as smooth as 60. One that is asked for and not drawn
 * still costs the browser half of it.
 */
const framePause = 25;

export type Selection = { node: string } | { message: MessageEvent } | null;

export interface StageProps {
  /** What stands: roles, terms, faults. */
  state: ClusterState;
  /** What moves. */
  player: Player;
  selected?: Selection;
  onSelect?: (selection: Selection) => void;
  /** Another arrangement than the ring; nodes can be dragged with `onGrab`. */
  arrange?: (names: readonly string[], width: number, height: number) => Layout;
  onGrab?: (name: string, event: TargetedPointerEvent<SVGGElement>) => void;
  /** Drawn below the nodes, in the stage's pixels. */
  below?: (layout: Layout) => ComponentChildren;
  children?: ComponentChildren;
}

/** The cluster as a ring: nodes and links as SVG, what moves on a canvas between them. */
export function Stage({ state, player, selected, onSelect, arrange = ringLayout, onGrab, below, children }: StageProps) {
  const box = useRef<HTMLDivElement>(null);
  const canvas = useRef<HTMLCanvasElement>(null);
  const size = useSize(box);
  const nodes = useMemo(() => state.present.sort((a, b) => byName(a.name, b.name)), [state]);
  const names = nodes.map((node) => node.name).join('\n');
  const target = useMemo(() => arrange(names ? names.split('\n') : [], size.width, size.height), [names, size, arrange]);
  const layout = useGlide(target);
  const drawn = useFrames(canvas, player, state, layout);
  const troubles = linkTroubles(state);

  const pick = (event: MouseEvent) => {
    const frame = box.current?.getBoundingClientRect();
    if (!frame || !onSelect || !(event.target as Element).closest('svg')) return;
    const [x, y] = [event.clientX - frame.left, event.clientY - frame.top];
    let best: Drawn | null = null;
    for (const one of drawn.current) {
      const distance = Math.hypot(one.x - x, one.y - y);
      if (distance < reach && (!best || distance < Math.hypot(best.x - x, best.y - y))) best = one;
    }
    onSelect(best && { message: best.message });
  };
  const pairs = nodes.flatMap((a, index) => nodes.slice(index + 1).map((b) => [a, b] as const));
  // Links in trouble come last, so that no other line crosses what stands on them.
  const isTroubled = ([a, b]: readonly [NodeState, NodeState]) => Number(troubles.has(`${a.name}>${b.name}`) || troubles.has(`${b.name}>${a.name}`));
  pairs.sort((one, other) => isTroubled(one) - isTroubled(other));
  return (
    <div class={layout === target ? 'stage' : 'stage moving'} ref={box} onClick={pick} onPointerOver={showHint}>
      <svg width={size.width} height={size.height} aria-hidden="true">
        {below?.(layout)}
        {pairs.map(([a, b]) => (
          <LinkView
            key={`${a.name} ${b.name}`} layout={layout} a={a} b={b} there={troubles.get(`${a.name}>${b.name}`)}
            back={troubles.get(`${b.name}>${a.name}`)}
          />
        ))}
      </svg>
      <canvas ref={canvas} aria-hidden="true" />
      <svg class="nodes" width={size.width} height={size.height} role="group" aria-label="Nodes">
        {nodes.map((node) => (
          <NodeView
            key={node.name} node={node} state={state} layout={layout} onGrab={onGrab}
            isSelected={selected !== null && selected !== undefined && 'node' in selected && selected.node === node.name}
            onSelect={onSelect && (() => onSelect({ node: node.name }))}
          />
        ))}
      </svg>
      {children}
    </div>
  );
}

/** An SVG title would replace the node's accessible name, so the stage carries the tooltip. */
function showHint(event: TargetedPointerEvent<HTMLElement>): void {
  event.currentTarget.title = (event.target as Element).closest('[data-hint]')?.getAttribute('data-hint') ?? '';
}

function useSize(box: { current: HTMLElement | null }): { width: number; height: number } {
  const [size, setSize] = useState({ width: 0, height: 0 });
  useLayoutEffect(() => {
    const element = box.current;
    if (!element) return;
    const measure = () => setSize((old) => old.width === element.clientWidth && old.height === element.clientHeight
      ? old : { width: element.clientWidth, height: element.clientHeight });
    measure();
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return size;
}

/** Draws what moves, frame by frame, while the page is seen. Returns where each message is. */
function useFrames(canvas: { current: HTMLCanvasElement | null }, player: Player, state: ClusterState, layout: Layout) {
  const drawn = useRef<Drawn[]>([]);
  const latest = useRef({ player, state, layout });
  latest.current = { player, state, layout };
  const dark = isDark.value;
  useEffect(() => {
    const context = canvas.current?.getContext('2d');
    if (!context) return;
    const colors = palette();
    const isStill = matchMedia('(prefers-reduced-motion: reduce)');
    const planned = new Flights();
    let frame = 0;
    let timer = 0;
    const draw = () => {
      timer = window.setTimeout(() => { frame = requestAnimationFrame(draw); }, framePause);
      const { player: source, state: shown, layout: places } = latest.current;
      if (places.width === 0) return;
      const now = source.now();
      const span = flightSpan * source.pace;
      const flights = isStill.matches && source.pace === 1 ? []
        : planned.at(source.recording, now, span, source.pace >= 1).filter(({ message }) => !source.isExact || message.t > now);
      drawn.current = drawFrame(context, colors, places, shown, flights, now);
    };
    frame = requestAnimationFrame(draw);
    return () => {
      clearTimeout(timer);
      cancelAnimationFrame(frame);
    };
  }, [dark]);
  return drawn;
}

export { onLink };
