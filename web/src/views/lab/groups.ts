import type { ClusterState } from '../../recording/cluster';
import { byName, ringLayout, type Layout, type Place } from '../cluster/layout';

/** Who can speak with whom: each node stands in one group. A single group is a whole cluster. */
export type Groups = readonly (readonly string[])[];

/** As the partition has it that lasts; whoever it does not name speaks with all and is shown in the largest group. */
export function groupsOf(state: ClusterState, names: readonly string[]): string[][] {
  const partition = state.activeFaults.findLast((fault) => fault.groups && fault.groups.length > 1);
  const groups = (partition?.groups ?? []).map((group) => group.filter((name) => names.includes(name)))
    .filter((group) => group.length > 0);
  const rest = names.filter((name) => !groups.some((group) => group.includes(name)));
  if (groups.length === 0) return rest.length > 0 ? [rest] : [];
  const largest = groups.reduce((best, group) => group.length > best.length ? group : best);
  largest.push(...rest);
  return groups;
}

/** Puts a node into group `to`; the index behind the last one makes a new group. */
export function moved(groups: Groups, name: string, to: number): string[][] {
  const next = groups.map((group) => group.filter((one) => one !== name));
  if (to >= next.length) next.push([name]);
  else next[to]?.push(name);
  return next.filter((group) => group.length > 0).map((group) => group.sort(byName));
}

/** The group after its own, then a new one, then the first again: one key reaches all. */
export function nextGroup(groups: Groups, name: string): number {
  const own = groups.findIndex((group) => group.includes(name));
  const isAlone = groups[own]?.length === 1;
  const count = groups.length + (isAlone ? 0 : 1);
  return count > 0 ? (own + 1) % count : 0;
}

export function isSame(a: Groups, b: Groups): boolean {
  const text = (groups: Groups) => groups.map((group) => [...group].sort(byName).join(' ')).sort().join('|');
  return text(a) === text(b);
}

export interface Island {
  x: number;
  y: number;
  width: number;
  height: number;
  /** Who stands on it; nobody on the one for a new group. */
  names: readonly string[];
}

export interface IslandLayout extends Layout {
  islands: readonly Island[];
  /** The groups are one below the other. */
  isTall: boolean;
}

const gap = 10;
const freeWidth = 104;
const freeHeight = 56;
const narrow = 520;
/** On a phone, a group's label has a column of its own. */
const labelWidth = 84;

/**
 * Groups side by side, each a small ring; on a phone one below the other. While there are fewer than `groupsMax`, a free
 * place for a new group stands behind them.
 */
export function islandLayout(groups: Groups, groupsMax: number, width: number, height: number): IslandLayout {
  const isTall = width < narrow;
  const hasFree = groups.length < groupsMax;
  const whole = isTall ? height : width;
  const free = hasFree ? (isTall ? freeHeight : freeWidth) : 0;
  const room = Math.max(0, whole - gap * (groups.length + 1) - (hasFree ? free + gap : 0));
  // A group of one needs more than its share, or its words would not fit.
  const weights = groups.map((group) => group.length + 0.7);
  const sum = weights.reduce((all, weight) => all + weight, 0) || 1;
  const islands: Island[] = [];
  const places = new Map<string, Place>();
  let radius = Infinity;
  let alone = 0;
  let pairs = 0;
  let at = gap;
  const island = (length: number, names: readonly string[]) => {
    const one = isTall ? { x: gap, y: at, width: Math.max(0, width - 2 * gap), height: length, names }
      : { x: at, y: gap, width: length, height: Math.max(0, height - 2 * gap), names };
    islands.push(one);
    at += length + gap;
    return one;
  };
  groups.forEach((group, index) => {
    const one = island((room * (weights[index] as number)) / sum, group);
    const isRow = isTall && (groups.length > 1 || group.length > 5);
    const ring = isRow ? rowLayout(group, one, groups.length > 1 ? labelWidth : 0) : ringLayout(group, one.width, one.height - (isTall ? 0 : 14));
    radius = Math.min(radius, ring.radius);
    const share = group.length === 1 ? aloneHeights[alone++ % aloneHeights.length] as number : group.length === 2 ? 0.5 + (pairs++ % 2) / 2 : 1;
    for (const [name, place] of ring.places) {
      const y = isTall ? place.y : 12 + apart(place.y, group.length, ring.height, radius, share);
      places.set(name, { ...place, x: place.x + one.x, y: one.y + y });
    }
  });
  if (hasFree) island(free, []);
  return { width, height, radius: Number.isFinite(radius) ? radius : 22, places, islands, isTall };
}

/** Where nodes that are alone stand, as a share of the height. */
const aloneHeights = [0.33, 0.7, 0.42, 0.82, 0.2];

/**
 * Small groups stand at heights of their own: a link that passes one would run through its nodes otherwise.
 * @param share Of the height for a node that is alone, of the way from the middle for two.
 */
function apart(y: number, count: number, height: number, radius: number, share: number): number {
  if (count > 2) return y;
  if (count === 1) return Math.max(radius + 16, Math.min(height - radius - 16, height * share));
  const middle = height / 2;
  const reach = Math.abs(y - middle);
  return middle + Math.sign(y - middle) * Math.min(reach, Math.max(2 * radius, reach * share));
}

/** On a phone a group is a row, of two lines when it is long. */
function rowLayout(names: readonly string[], island: Island, indent: number): Layout {
  const radius = 20;
  const rows = names.length > 3 && island.height > 170 ? 2 : 1;
  const isAlone = names.length === 1;
  const perRow = Math.ceil(names.length / rows);
  const places = new Map<string, Place>();
  [...names].sort(byName).forEach((name, index) => {
    const row = Math.floor(index / perRow);
    const inRow = Math.min(perRow, names.length - row * perRow);
    places.set(name, {
      x: indent + ((island.width - indent) * ((index % perRow) + (isAlone ? 0.35 : 0.5))) / inRow,
      y: (island.height * (row + 0.5)) / rows - (isAlone ? 0 : 15),
      side: isAlone ? 'right' : 'below',
    });
  });
  return { width: island.width, height: island.height, radius, places };
}

/** Where a point lies: the index of a group, the number of groups for a new one, or -1. */
export function islandAt(layout: IslandLayout, x: number, y: number): number {
  return layout.islands.findIndex((one) => x >= one.x && x <= one.x + one.width && y >= one.y && y <= one.y + one.height);
}
