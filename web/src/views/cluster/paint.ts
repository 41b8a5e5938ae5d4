import type { ClusterState } from '../../recording/cluster';
import type { MessageEvent } from '../../recording/format';
import { color } from '../../theme';
import { lookOf, type Flight, type Look } from './flight';
import { onLink, type Layout } from './layout';

export interface Drawn {
  x: number;
  y: number;
  message: MessageEvent;
}

export type Palette = Record<'entries' | 'reply' | 'vote' | 'bad' | 'track' | 'clock' | 'late' | 'surface', string>;

export function palette(): Palette {
  return {
    entries: color('message'), reply: color('message-reply'), vote: color('message-vote'), bad: color('bad'),
    track: color('line'), clock: color('follower'), late: color('candidate'), surface: color('surface'),
  };
}

/** Draws the countdowns of elections and the messages under way. */
export function drawFrame(
  context: CanvasRenderingContext2D, colors: Palette, layout: Layout, state: ClusterState, flights: readonly Flight[], now: number,
): Drawn[] {
  const { canvas } = context;
  const scale = window.devicePixelRatio || 1;
  if (canvas.width !== Math.round(layout.width * scale) || canvas.height !== Math.round(layout.height * scale)) {
    canvas.width = Math.round(layout.width * scale);
    canvas.height = Math.round(layout.height * scale);
  }
  context.setTransform(scale, 0, 0, scale, 0, 0);
  context.clearRect(0, 0, layout.width, layout.height);
  drawCountdowns(context, colors, layout, state, now);
  const drawn: Drawn[] = [];
  for (const { message, share } of flights) {
    const a = layout.places.get(message.from);
    const b = layout.places.get(message.n);
    if (!a || !b) continue;
    const { x, y } = onLink(a, b, layout.radius, share, 5);
    drawMessage(context, colors, lookOf(message), x, y);
    drawn.push({ x, y, message });
  }
  return drawn;
}

function drawCountdowns(context: CanvasRenderingContext2D, colors: Palette, layout: Layout, state: ClusterState, now: number): void {
  context.lineWidth = 3;
  context.lineCap = 'round';
  for (const [name, place] of layout.places) {
    const node = state.nodes.get(name);
    if (!node || !node.up || node.timeout <= 0 || node.role === 'leader' || node.role === 'stopped') continue;
    const left = Math.max(0, Math.min(1, 1 - (now - node.heard) / node.timeout));
    const radius = layout.radius + 7;
    context.strokeStyle = colors.track;
    context.beginPath();
    context.arc(place.x, place.y, radius, 0, 2 * Math.PI);
    context.stroke();
    if (left <= 0) continue;
    context.strokeStyle = left < 0.4 ? colors.late : colors.clock;
    context.beginPath();
    context.arc(place.x, place.y, radius, -Math.PI / 2, -Math.PI / 2 + 2 * Math.PI * left);
    context.stroke();
  }
}

/** Each kind has its own shape: colour alone tells nothing. */
export function drawMessage(context: CanvasRenderingContext2D, colors: Palette, look: Look, x: number, y: number): void {
  context.beginPath();
  context.lineWidth = 1.75;
  switch (look) {
    case 'entries':
      context.fillStyle = colors.entries;
      context.arc(x, y, 5, 0, 2 * Math.PI);
      context.fill();
      return;
    case 'beat':
      context.fillStyle = colors.entries;
      context.arc(x, y, 2.25, 0, 2 * Math.PI);
      context.fill();
      return;
    case 'vote': case 'granted':
      context.fillStyle = look === 'vote' ? colors.surface : colors.vote;
      context.strokeStyle = colors.vote;
      context.moveTo(x, y - 7);
      context.lineTo(x + 7, y);
      context.lineTo(x, y + 7);
      context.lineTo(x - 7, y);
      context.closePath();
      context.fill();
      context.stroke();
      return;
    case 'refused':
      context.strokeStyle = colors.bad;
      context.moveTo(x - 4, y - 4);
      context.lineTo(x + 4, y + 4);
      context.moveTo(x + 4, y - 4);
      context.lineTo(x - 4, y + 4);
      context.stroke();
      return;
    case 'snapshot':
      context.fillStyle = colors.entries;
      for (const offset of [-7, -2, 3]) context.rect(x - 7, y + offset, 14, 3);
      context.fill();
      return;
    default:
      context.fillStyle = colors.surface;
      context.strokeStyle = colors.reply;
      context.arc(x, y, 3, 0, 2 * Math.PI);
      context.fill();
      context.stroke();
  }
}
