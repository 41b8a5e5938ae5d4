import { useLayoutEffect, useRef } from 'preact/hooks';
import { confirmed } from './confirm';

/** The open forms that have unsaved input, each with the function that closes it. */
const forms = new Set<{ current: () => void }>();
const draftMaps: Map<string, unknown>[] = [];

/** While `isUnsaved`, a navigation, reload or logout asks first, and an expired login leaves the form open. */
export function useUnsaved(isUnsaved: boolean, discard: () => void): void {
  const form = useRef(discard);
  form.current = discard;
  useLayoutEffect(() => {
    if (isUnsaved) forms.add(form);
    return () => { forms.delete(form); };
  }, [isUnsaved]);
}

/** A map for input that outlives its form. While it has entries, a reload or logout asks first. */
export function createDrafts<T>(): Map<string, T> {
  const drafts = new Map<string, T>();
  draftMaps.push(drafts);
  return drafts;
}

export function hasUnsavedForm(): boolean {
  return forms.size > 0;
}

export function hasUnsaved(): boolean {
  return hasUnsavedForm() || draftMaps.some((drafts) => drafts.size > 0);
}

export function confirmedDiscard(text = 'What you entered has not been saved.'): Promise<boolean> {
  return confirmed({ title: 'Discard your changes?', text, yes: 'Discard', no: 'Keep editing' });
}

export function discardForms(): void {
  for (const form of forms) form.current();
  forms.clear();
}

export function discardUnsaved(): void {
  discardForms();
  for (const drafts of draftMaps) drafts.clear();
}

export function startUnloadGuard(): void {
  window.addEventListener('beforeunload', (event) => { if (hasUnsaved()) event.preventDefault(); });
}
