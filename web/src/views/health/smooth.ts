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

/** Each line on top of those before it. A gap stays a gap, and adds nothing to the lines above. */
export function stacked(lines: readonly Line[]): (number | null)[][] {
  const sums: number[] = [];
  return lines.map((line) => line.map((value, at) => value === null ? null : (sums[at] = (sums[at] ?? 0) + value)));
}
