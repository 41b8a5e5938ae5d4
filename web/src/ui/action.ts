import { signal } from '@preact/signals';
import { useState } from 'preact/hooks';

/** Milliseconds; the default of Windows and macOS. */
const doubleClickTime = 500;

/** Runs one piece of work at a time. Controls that share an action are busy together. */
export interface Action {
  /** True while the work runs, and for at least the time of a double click. */
  readonly isBusy: boolean;
  /** Does nothing while busy. */
  run(work: () => Promise<unknown>, onError: (error: unknown) => void): Promise<void>;
}

export function createAction(): Action {
  const isBusy = signal(false);
  return {
    get isBusy() { return isBusy.value; },
    async run(work, onError) {
      if (isBusy.peek()) return;
      isBusy.value = true;
      const pause = new Promise((resolve) => setTimeout(resolve, doubleClickTime));
      try {
        await work();
      } catch (error) {
        onError(error);
      } finally {
        void pause.then(() => { isBusy.value = false; });
      }
    },
  };
}

export function useAction(): Action {
  return useState(createAction)[0];
}

/**
 * Drops the second click of a double click if the first one has brought another control under the pointer. Its
 * `mousedown` is dropped too, because that would move the focus.
 */
export function startClickGuard(): void {
  let first: Element | null = null;
  const guard = (event: MouseEvent) => {
    const control = (event.target as Element).closest('button, a, summary, [role=button], dialog');
    if (event.detail === 1) first = control;
    if (event.detail <= 1 || control === null || control === first) return;
    event.preventDefault();
    event.stopPropagation();
  };
  for (const type of ['mousedown', 'click'] as const) document.addEventListener(type, guard, { capture: true });
}
