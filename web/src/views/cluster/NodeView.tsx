import type { TargetedKeyboardEvent, TargetedPointerEvent } from 'preact';
import { useMemo, useRef } from 'preact/hooks';
import { isHeardByOthers, isRunning, type ClusterState, type NodeState } from '../../recording/cluster';
import { nodeFaults } from '../../recording/faults';
import { duration, roleHints, roleWords, termHint } from '../../recording/words';
import type { Layout, Place } from './layout';
import { NodeName } from './NodeName';

export type Shape = 'leader' | 'follower' | 'candidate' | 'pre-candidate' | 'learner' | 'stopped' | 'mending' | 'away' | 'unknown';

export function shapeOf(node: NodeState, state: ClusterState): Shape {
  if (node.isUnknown) return 'unknown';
  if (!node.up || (node.told === null && node.seen !== null && !isRunning(node, state.t))) return 'away';
  const isLearner = state.members.some((member) => member.name === node.name && member.kind === 'learner');
  return isLearner && node.role === 'follower' ? 'learner' : node.role;
}

/** Leaders are hexagons, candidates diamonds, learners squares, all others round. */
export function shapePath(shape: Shape, x: number, y: number, r: number): string {
  const corners = (count: number, size: number, turn: number) => `M${Array.from({ length: count }, (_, index) => {
    const angle = turn + (2 * Math.PI * index) / count;
    return `${(x + size * Math.cos(angle)).toFixed(1)} ${(y + size * Math.sin(angle)).toFixed(1)}`;
  }).join('L')}Z`;
  switch (shape) {
    case 'leader': return corners(6, r * 1.08, 0);
    case 'candidate': case 'pre-candidate': return corners(4, r * 1.14, 0);
    case 'learner': return corners(4, r * 1.2, Math.PI / 4);
    case 'stopped': return corners(8, r, Math.PI / 8);
    default: return `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0Z`;
  }
}

interface NodeViewProps {
  node: NodeState;
  state: ClusterState;
  layout: Layout;
  isSelected: boolean;
  onSelect?: () => void;
  onGrab?: (name: string, event: TargetedPointerEvent<SVGGElement>) => void;
}

export function NodeView(props: NodeViewProps) {
  const { node, state, layout, isSelected } = props;
  const latest = useRef(props);
  latest.current = props;
  const place = layout.places.get(node.name);
  const shape = shapeOf(node, state);
  const words = wordsOf(node, state, shape);
  const isCandidate = (node.role === 'candidate' || node.role === 'pre-candidate') && node.up;
  // The state changes all the time, and seldom what is seen of a node: the same answer again costs the page nothing.
  return useMemo(
    () => place ? <Shown latest={latest} place={place} shape={shape} words={words} isCandidate={isCandidate} /> : null,
    [layout, place, shape, isSelected, words.join(), node.term, node.told !== null, isCandidate && node.votes.join(), !props.onGrab],
  );
}

function Shown({ latest, place, shape, words, isCandidate }: {
  latest: { current: NodeViewProps }; place: Place; shape: Shape; words: string[]; isCandidate: boolean;
}) {
  const { node, state, layout, isSelected, onGrab } = latest.current;
  const press = (event: TargetedKeyboardEvent<SVGGElement>) => {
    if (event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    latest.current.onSelect?.();
  };
  return (
    <g
      class={`node ${shape}${isSelected ? ' selected' : ''}${onGrab ? ' grab' : ''}`} role="button" tabindex={0} data-node={node.name}
      data-hint={`${roleHints[shape]}\n${termHint}`}
      aria-pressed={isSelected} onKeyDown={press} onPointerDown={onGrab && ((event) => latest.current.onGrab?.(node.name, event))}
      onClick={(event) => { event.stopPropagation(); latest.current.onSelect?.(); }}
    >
      <circle class="halo" cx={place.x} cy={place.y} r={layout.radius + 13} />
      <path class="body" d={shapePath(shape, place.x, place.y, layout.radius)} />
      <NodeName name={node.name} place={place} radius={layout.radius} />
      {isCandidate && <Votes node={node} state={state} layout={layout} place={place} />}
      <Words place={place} radius={layout.radius} words={words} term={node.term} />
    </g>
  );
}

/** What stands beside a node, the most important first. */
export function wordsOf(node: NodeState, state: ClusterState, shape = shapeOf(node, state)): string[] {
  const faults = nodeFaults(state, node.name).filter((fault) => fault.kind !== 'stop' && fault.kind !== 'isolate');
  const fault = faults[0] ? faultWords[faults[0].kind] ?? faults[0].kind : '';
  if (shape === 'unknown') return node.told === null ? ['unknown'] : ['unknown', `was ${roleWords[node.role] ?? node.role}`];
  if (isHeardByOthers(node, state.t)) return ['running', 'not reached'];
  if (shape === 'away') {
    return node.seen === null ? ['unreachable'] : ['unreachable', `seen ${age(Math.max(0, state.t - node.seen))} ago`];
  }
  if (node.told === null) {
    return node.seen === null ? ['no data yet'] : [...(node.role === 'leader' ? ['leader', `term ${node.term}`] : ['running']), 'not recorded'];
  }
  const isMember = state.members.length === 0 || state.members.some((member) => member.name === node.name);
  const first = shape === 'learner' ? 'learner' : !isMember && node.role === 'follower' ? 'not a member' : roleWords[node.role] ?? node.role;
  const voters = state.members.filter((member) => member.kind === 'voter').length || state.nodes.size;
  const isCandidate = node.role === 'candidate' || node.role === 'pre-candidate';
  const third = fault || (isCandidate ? `${node.votes.length} of ${voters} ${node.role === 'candidate' ? 'votes' : 'pre-votes'}`
    : node.vote && node.role !== 'leader' ? `voted for ${node.vote}` : '');
  return [first, `term ${node.term}`, third].filter(Boolean);
}

/** In one unit, so that it fits below a node on a phone. */
function age(ms: number): string {
  return duration(ms - ms % (ms >= 3_600_000 ? 3_600_000 : ms >= 60_000 ? 60_000 : 1));
}

const faultWords: Record<string, string> = {
  'slow-disk': 'slow disk', 'failing-disk': 'failing disk', clock: 'clock skew', pause: 'paused', kill: 'killed',
};

function Words({ place, radius, words, term }: { place: Place; radius: number; words: string[]; term: number | null }) {
  const isBelow = place.side === 'below';
  const aside = place.side === 'right' ? 1 : place.side === 'left' ? -1 : 0;
  const x = place.x + aside * (radius + 20);
  // Beside the top node the words stand a little higher, above its links.
  const lift = place.isTop ? 14 : 0;
  const y = isBelow ? place.y + radius + 22 : place.y + 5 - lift - (words.length - 1) * 8;
  const shown = isBelow ? words.slice(0, 2) : words;
  return (
    <g class="words" text-anchor={aside > 0 ? 'start' : aside < 0 ? 'end' : 'middle'}>
      {shown.map((text, index) => (
        <text key={index} x={x} y={y + index * (isBelow ? 14 : 17)} class={index === 0 ? 'role' : ''}>
          {term !== null && text === `term ${term}` ? <><tspan class={`swatch term-${term % 6}`} aria-hidden="true">■ </tspan>{`${text} `}</> : `${text} `}
        </text>
      ))}
    </g>
  );
}

/** A dot for each voter, where its link meets the node: filled once it has voted for it. */
function Votes({ node, state, layout, place }: { node: NodeState; state: ClusterState; layout: Layout; place: Place }) {
  const voters = state.members.filter((member) => member.kind === 'voter').map((member) => member.name);
  const names = voters.length > 0 ? voters : [...layout.places.keys()];
  return (
    <g class="votes">
      {names.map((name) => {
        const other = layout.places.get(name);
        if (!other) return null;
        const isOwn = name === node.name;
        const length = Math.hypot(other.x - place.x, other.y - place.y) || 1;
        const reach = layout.radius + 7;
        const x = isOwn ? place.x : place.x + ((other.x - place.x) / length) * reach;
        const y = isOwn ? place.y + layout.radius * 0.62 : place.y + ((other.y - place.y) / length) * reach;
        return <circle key={name} cx={x} cy={y} r={isOwn ? 3.5 : 5} class={`${isOwn ? 'own ' : ''}${node.votes.includes(name) ? 'given' : ''}`} />;
      })}
    </g>
  );
}
