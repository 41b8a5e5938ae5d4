import type { RefObject } from 'preact';
import { useLayoutEffect } from 'preact/hooks';

// A browser cannot restore the reading position of a page that is loaded after the navigation.

const positionsMax = 200;

/** By entry of the browser's history: how far the article's top was from the window's. */
const positions = new Map<unknown, number>();

const entryId = (): unknown => (history.state as { manual?: unknown } | null)?.manual;

/** Shows the section, or the top of the page. */
export function scrollToSection(section: string): void {
  const heading = document.getElementById(`manual-${section}`);
  if (heading) heading.scrollIntoView();
  else window.scrollTo(0, 0);
}

/** Scrolls to the section once `html` is shown. After Back or Forward, it scrolls to where the reader was. */
export function useReadingPosition(article: RefObject<HTMLElement | null>, html: string | undefined, section: string): void {
  useLayoutEffect(() => {
    const element = article.current;
    if (!element) return;
    if (entryId() === undefined) history.replaceState({ manual: Math.random() }, '');
    const id = entryId();
    const top = () => element.getBoundingClientRect().top;
    const known = positions.get(id);
    if (known === undefined) scrollToSection(section);
    else window.scrollBy(0, top() - known);
    const note = () => {
      if (entryId() !== id) return;
      positions.set(id, top());
      if (positions.size > positionsMax) positions.delete(positions.keys().next().value);
    };
    window.addEventListener('scroll', note);
    return () => window.removeEventListener('scroll', note);
  }, [html, section]);
}
