import { ask } from '../../node';
import { readTake, type Loaded } from './load';
import { fileOf, type Take } from './scenes';

/** The recordings in Base64, in a page written by `kvorum lab export`. */
const exported = (globalThis as { kvorumTours?: Record<string, string> }).kvorumTours;

/** There is no cluster behind this page. */
export const isExport = !import.meta.env.DEV && document.querySelector('script[src$="kvorum-tours.js"]') !== null;

export async function loadTake(take: Take): Promise<Loaded> {
  if (!isExport) return readTake(take, await (await ask(`dashboard/${fileOf(take)}`)).blob());
  let bytes: Uint8Array<ArrayBuffer>;
  try {
    bytes = Uint8Array.from(atob(exported?.[fileOf(take)] ?? '?'), (letter) => letter.charCodeAt(0));
  } catch (error) {
    throw new Error('The file kvorum-tours.js is missing or damaged. Run “kvorum lab export” again.', { cause: error });
  }
  return readTake(take, new Blob([bytes]));
}
