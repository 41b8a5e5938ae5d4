import type { Page } from 'playwright-core';

/** The size of a phone in CSS pixels. */
export const phone = { width: 390, height: 844 };

/**
 * What somebody with a phone cannot see or press on the page as it is: a page wider than the screen, controls that are cut off,
 * covered or too small for a finger, words that end beyond an edge. Empty when all is well.
 */
export function outOfReach(page: Page): Promise<string[]> {
  return page.evaluate(() => {
    const fingerMin = 24; // WCAG 2.2, 2.5.8
    const borderMax = 4;
    const found = new Set<string>();
    const { clientWidth: width, scrollWidth } = document.documentElement;
    if (scrollWidth > width) found.add(`the page is ${scrollWidth} pixels wide, the screen ${width}`);
    const nameOf = (element: Element) => {
      const text = element.getAttribute('aria-label') ?? element.getAttribute('data-node') ?? element.textContent ?? '';
      return `${element.tagName.toLowerCase()} “${text.trim().slice(0, 40)}”`;
    };
    const isSeen = (element: Element) => element.checkVisibility({ visibilityProperty: true }) && !element.closest('.unseen')
      && element.getBoundingClientRect().width > 0;
    /** Scrolled by us, and never by a finger. */
    const isForced = (element: Element) => {
      for (let box = element.parentElement; box; box = box.parentElement) {
        const style = getComputedStyle(box);
        const [x, y] = [style.overflowX === 'hidden' ? box.scrollLeft : 0, style.overflowY === 'hidden' ? box.scrollTop : 0];
        if (x > 0) box.scrollLeft = 0;
        if (y > 0) box.scrollTop = 0;
        if (Math.max(x, y) > borderMax) return true;
      }
      return false;
    };
    // What lies over the page is used before the rest of it.
    const sheet = [...document.querySelectorAll('.side.open')].find((one) => getComputedStyle(one).position === 'fixed');
    const top = document.querySelector('dialog[open]') ?? sheet ?? document.body;
    for (const control of top.querySelectorAll('a[href], button, input, select, textarea, [role="button"]')) {
      if (!isSeen(control)) continue;
      control.scrollIntoView({ block: 'center', inline: 'nearest', behavior: 'instant' });
      const isCutOff = isForced(control);
      const box = control.getBoundingClientRect();
      // A node's box includes its caption; people press its shape.
      const target = control.querySelector('.body')?.getBoundingClientRect() ?? box;
      const hit = document.elementFromPoint(target.left + target.width / 2, target.top + target.height / 2);
      if (isCutOff || box.left < -1 || box.right > width + 1) found.add(`${nameOf(control)} is cut off`);
      else if (!hit || !(control.contains(hit) || hit.closest('label')?.contains(control))) {
        found.add(`${nameOf(control)} is covered by ${hit ? `${hit.tagName}.${hit.getAttribute('class')}` : 'nothing'}`);
      } else if (control.tagName !== 'INPUT' && Math.min(box.width, box.height) < fingerMin && getComputedStyle(control).display !== 'inline') {
        found.add(`${nameOf(control)} is too small: ${Math.round(box.width)} × ${Math.round(box.height)}`);
      }
    }
    for (const text of top.querySelectorAll('.stage svg text')) {
      const [inner, outer] = [text.getBoundingClientRect(), (text.closest('svg') as SVGElement).getBoundingClientRect()];
      if (inner.width > 0 && (inner.left < outer.left - 1 || inner.right > outer.right + 1 || inner.bottom > outer.bottom + 1)) {
        found.add(`the words “${text.textContent?.trim()}” leave the picture`);
      }
    }
    for (const element of top.querySelectorAll<HTMLElement>('*')) {
      const style = getComputedStyle(element);
      const isCut = style.overflowX === 'hidden' && style.textOverflow !== 'ellipsis' && element.scrollWidth > element.clientWidth + 1;
      if (isCut && isSeen(element) && !element.closest('svg, .u-wrap')) found.add(`${nameOf(element)} (${element.className}) is wider than its place`);
    }
    window.scrollTo(0, 0);
    return [...found];
  });
}
