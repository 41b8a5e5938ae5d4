import { useEffect, useMemo, useState } from 'preact/hooks';
import { ask, rootUrl } from '../../node';
import { sayError } from '../../ui/toast';
import { contentsOf, find, indexPage, type Page } from './render';

const hitsMax = 30;

export async function readPage(path: string, signal: AbortSignal): Promise<string> {
  return (await ask(`dashboard/manual/${path}`, { signal })).text();
}

/** The manual's pages, and a search that loads them all when it is first used. */
export function Sidebar({ current }: { current: string }) {
  const [pages, setPages] = useState<Page[]>([]);
  const [texts, setTexts] = useState<Map<string, string> | null>(null);
  const [query, setQuery] = useState('');
  const isSearching = query.trim() !== '';
  useEffect(() => {
    const stop = new AbortController();
    setTexts(null);
    // The page beside it reports a node that does not respond.
    readPage(indexPage, stop.signal).then((index) => setPages(contentsOf(index)), () => {});
    return () => stop.abort();
  }, [rootUrl.value]);
  useEffect(() => {
    if (!isSearching || texts || pages.length === 0) return;
    const stop = new AbortController();
    Promise.all(pages.map(async ({ path }) => [path, await readPage(path, stop.signal)] as const))
      .then((loaded) => setTexts(new Map(loaded)), (error: unknown) => { if (!stop.signal.aborted) sayError(error); });
    return () => stop.abort();
  }, [isSearching, texts, pages]);
  const hits = useMemo(() => texts && isSearching ? find(texts, query) : [], [texts, query]);
  return (
    <nav class="panel manual-side" aria-label="Manual">
      <input type="search" aria-label="Search the manual" placeholder="Search…" maxLength={200} value={query} onInput={(event) => setQuery(event.currentTarget.value)} />
      {isSearching && <p class="small soft" role="status">{texts ? `Sections found: ${hits.length}` : 'Searching…'}</p>}
      <ul class={`plain${isSearching ? '' : ' pages'}`}>
        {isSearching
          ? hits.slice(0, hitsMax).map(({ path, section, heading }) => (
            <li key={`${path} ${section}`}>
              <a href={`#/manual/${path}/${section}`}>{heading}</a> <span class="small soft">{pages.find((page) => page.path === path)?.title}</span>
            </li>
          ))
          : pages.map(({ path, title }) => <li key={path}><a href={`#/manual/${path}/`} aria-current={path === current ? 'page' : undefined}>{title}</a></li>)}
      </ul>
    </nav>
  );
}
