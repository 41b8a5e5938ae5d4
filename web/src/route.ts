import { computed, signal } from '@preact/signals';
import { declineQuestion } from './ui/confirm';
import { confirmedDiscard, discardForms, hasUnsavedForm } from './ui/unsaved';

// Routes live behind the hash: `#/lab/tour/election/3` is view "lab" with the rest ["tour", "election", "3"].

const hash = signal(location.hash);
window.addEventListener('hashchange', () => void follow());

export const route = computed(() => parseRoute(hash.value));

export interface Route {
  view: string;
  rest: string[];
}

export function parseRoute(text: string): Route {
  const parts = text.replace(/^#?\/?/, '').split('/').map(decode);
  return { view: parts[0] || 'cluster', rest: parts.slice(1) };
}

/** `href('data', 'my/key')` is a link to it; what has slashes stays one part. */
export function href(view: string, ...rest: string[]): string {
  return `#/${[view, ...rest].map(encodeURIComponent).join('/')}`;
}

/** Goes there; with `isReplacing` the back button does not come back here. */
export function go(view: string, rest: string[] = [], isReplacing = false): void {
  const target = href(view, ...rest);
  if (isReplacing) {
    history.replaceState(null, '', target);
    hash.value = location.hash;
  } else {
    location.hash = target;
  }
}

/** Shows the address's view. If the user prefers to keep an unsaved form, the address is restored instead. */
async function follow(): Promise<void> {
  const target = location.hash;
  if (target === hash.peek()) return declineQuestion();
  if (hasUnsavedForm() && !await confirmedDiscard()) {
    if (location.hash === target) history.pushState(null, '', hash.peek() || '#');
    return;
  }
  declineQuestion();
  discardForms();
  hash.value = target;
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
