import { fromRoute, toRoute, type Key } from './bytes';

/** A search for a substring, or a jump to a key, within a folder. */
export interface Search {
  mode: 'contains' | 'jump';
  text: Key;
}

/** What the Data view shows: `#/data/PREFIX/KEY/MODE/TEXT`. Without a key, its part is empty. */
export interface Address {
  prefix: Key;
  selected: Key | null;
  search: Search | null;
}

export function parseAddress([prefix = '', key = '', mode, text = '']: string[]): Address {
  return {
    prefix: fromRoute(prefix),
    selected: fromRoute(key) || null,
    search: mode === 'contains' || mode === 'jump' ? { mode, text: fromRoute(text) } : null,
  };
}

export function partsOf({ prefix, selected, search }: Address): string[] {
  const parts = [toRoute(prefix), toRoute(selected ?? ''), ...search ? [search.mode, toRoute(search.text)] : []];
  return parts.slice(0, parts.findLastIndex((part) => part !== '') + 1);
}
