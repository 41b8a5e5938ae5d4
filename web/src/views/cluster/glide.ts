import { useEffect, useReducer, useRef } from 'preact/hooks';
import { between, type Layout } from './layout';

const glideSpan = 450;

/** The layout to draw now: nodes move to their new places instead of jumping. It is `target` once they are there. */
export function useGlide(target: Layout): Layout {
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  const glide = useRef({ from: target, to: target, shown: target, start: -Infinity }).current;
  const now = performance.now();
  if (glide.to !== target) {
    const isResized = glide.to.width !== target.width || glide.to.height !== target.height;
    const isInstant = isResized || matchMedia('(prefers-reduced-motion: reduce)').matches;
    Object.assign(glide, { from: glide.shown, to: target, start: isInstant ? -Infinity : now });
  }
  const progress = (now - glide.start) / glideSpan;
  glide.shown = progress >= 1 ? target : between(glide.from, target, progress * (2 - progress));
  useEffect(() => {
    if (glide.shown === target) return;
    const frame = requestAnimationFrame(redraw);
    return () => cancelAnimationFrame(frame);
  });
  return glide.shown;
}
