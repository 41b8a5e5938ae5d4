import type { Place } from './layout';

const fontSizeMax = 15;
const fontSizeMin = 10;
/** How far a plate may extend beyond its node without reaching the caption. */
const overhangMax = 17;
const padding = 4;

let ruler: CanvasRenderingContext2D | null = null;

/** In units of the font size. */
function widthOf(text: string): number {
  if (!ruler) {
    ruler = document.createElement('canvas').getContext('2d') as CanvasRenderingContext2D;
    ruler.font = `600 100px ${getComputedStyle(document.body).fontFamily}`;
  }
  return ruler.measureText(text).width / 100;
}

/** Drops the middle, because names differ at either end. */
function abbreviated(name: string, widthMax: number): string {
  const letters = Array.from(name);
  let text = name;
  for (let kept = Math.min(letters.length >> 1, 12); kept > 0 && widthOf(text) > widthMax; kept--) {
    text = `${letters.slice(0, kept).join('')}…${letters.slice(-kept).join('')}`;
  }
  return text;
}

/** A name inside its node's shape. One that would be too small there is on a plate across the shape. */
export function NodeName({ name, place: { x, y }, radius }: { name: string; place: Place; radius: number }) {
  const fitting = Math.min(fontSizeMax, Math.floor(1.6 * radius / widthOf(name)));
  const size = Math.max(fitting, fontSizeMin);
  const text = abbreviated(name, 2 * (radius + overhangMax - padding) / size);
  const width = Math.max(2 * radius, widthOf(text) * size) + 2 * padding;
  return (
    <>
      {fitting < size && <rect class="plate" x={x - width / 2} y={y - 8} width={width} height={16} rx={padding} />}
      <text class="name" x={x} y={y + size / 3} font-size={size} aria-label={text === name ? undefined : name}>{`${text} `}</text>
    </>
  );
}
