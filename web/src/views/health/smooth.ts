type Line = readonly (number | null)[];

/** Points on either side that a smoothed value averages. */
const reach = 2;

export const smoothedPoints = 2 * reach + 1;

/** A moving average that neither fills gaps nor reaches across them. */
export function smoothed(line: Line): (number | null)[] {
  return line.map((value, at) => {
    if (value === null) return null;
    const near = [value];
    for (const side of [-1, 1]) {
      for (let step = 1; step <= reach && line[at + side * step] != null; step++) near.push(line[at + side * step] as number);
    }
    return near.reduce((sum, one) => sum + one) / near.length;
  });
}

/** Each line on top of those before it. A line's gap counts as zero, so that the areas above keep their base, unless all have it. */
export function stacked(lines: readonly Line[]): (number | null)[][] {
  const sums: number[] = [];
  const isKnown = (at: number) => lines.some((line) => line[at] !== null);
  return lines.map((line) => line.map((value, at) => isKnown(at) ? (sums[at] = (sums[at] ?? 0) + (value ?? 0)) : null));
}
