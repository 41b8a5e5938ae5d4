export interface Place {
  x: number;
  y: number;
  /** Where its words stand. */
  side: 'left' | 'right' | 'below';
  isTop?: boolean;
}

export interface Layout {
  width: number;
  height: number;
  /** Radius of a node. */
  radius: number;
  places: Map<string, Place>;
  /** The node that follows the pointer. */
  dragged?: string;
}

const collator = new Intl.Collator('en', { numeric: true });

/** n2 before n10. */
export const byName: (a: string, b: string) => number = collator.compare;

/** Nodes on a ring, the first at the top; words outside of it, so that links stay free. */
export function ringLayout(names: readonly string[], width: number, height: number): Layout {
  const isNarrow = width < 520;
  const radius = isNarrow ? 22 : names.length > 7 ? 22 : 27;
  const words = isNarrow ? 34 : 0;
  const angles = names.map((_, index) => -Math.PI / 2 + (2 * Math.PI * index) / names.length);
  // Three or five nodes reach less far down than up: the ring is as large as they allow.
  const lowest = Math.max(0, ...angles.map(Math.sin));
  const top = radius + 16;
  const ry = Math.max(40, (height - 2 * top - words) / (1 + lowest));
  const rx = isNarrow ? width / 2 - radius - 26 : Math.min(width / 2 - radius - 128, ry * 1.55);
  const places = new Map<string, Place>();
  [...names].sort(byName).forEach((name, index) => {
    const angle = angles[index] as number;
    const x = width / 2 + (names.length > 1 ? Math.max(40, rx) * Math.cos(angle) : 0);
    const y = names.length > 1 ? top + ry * (1 + Math.sin(angle)) : height / 2;
    places.set(name, { x, y, side: isNarrow && index > 0 ? 'below' : Math.cos(angle) < -0.01 ? 'left' : 'right', isTop: index === 0 });
  });
  return { width, height, radius, places };
}

/** A layout on the way to another one, with `share` from 0 to 1. New and dragged nodes are in their places at once. */
export function between(from: Layout, to: Layout, share: number): Layout {
  const mix = (a: number, b: number) => a + (b - a) * share;
  const places = new Map([...to.places].map(([name, place]) => {
    const old = name === to.dragged ? undefined : from.places.get(name);
    return [name, old ? { ...place, x: mix(old.x, place.x), y: mix(old.y, place.y) } : place];
  }));
  return { ...to, radius: mix(from.radius, to.radius), places };
}

/** A point on the way from a to b, between the borders of both nodes; each direction keeps to its own side. */
export function onLink(a: Place, b: Place, radius: number, share: number, aside: number): { x: number; y: number } {
  const dx = b.x - a.x;
  const dy = b.y - a.y;
  const length = Math.hypot(dx, dy) || 1;
  const along = radius + 6 + (length - 2 * (radius + 6)) * share;
  return { x: a.x + (dx * along - dy * aside) / length, y: a.y + (dy * along + dx * aside) / length };
}
