import { useState } from 'preact/hooks';
import { ask } from '../../node';
import { Button } from '../../ui/parts';
import { useLoaded } from '../../ui/reader';
import { contentsOf, find, indexPage, sectionsOf, type Section } from './render';

export async function readPage(path: string, signal: AbortSignal): Promise<string> {
  return (await ask(`dashboard/manual/${path}`, { signal })).text();
}

/** The manual's pages, and a search that loads them all when it is first used. */
export function Sidebar({ current, isListing, onList }: {
  current: string;
  /** Whether a narrow screen shows the hits. */
  isListing: boolean;
  onList: () => void;
}) {
  const [query, setQuery] = useState<string | null>(null);
  const [attempt, setAttempt] = useState(0);
  // The page beside it reports a node that does not respond.
  const { found: pages = [] } = useLoaded(readContents, [attempt]);
  const { found: sections, problem } = useLoaded(async (signal) => query === null ? undefined : readSections(signal), [query === null, attempt]);
  const isSearching = Boolean(query?.trim());
  const hits = find(sections ?? [], query ?? '');
  return (
    <nav class="panel manual-side" aria-label="Manual">
      <input
        class="input" type="search" aria-label="Search the manual" placeholder="Search…" maxLength={200} value={query ?? ''}
        onInput={(event) => {
          setQuery(event.currentTarget.value);
          onList();
        }}
      />
      {isSearching && (
        <p class="row small soft">
          <span role="status">{problem ?? (sections ? `Sections found: ${hits.length}` : 'Searching…')}</span>
          {problem && <Button onClick={() => setAttempt(attempt + 1)}>Try again</Button>}
          {!isListing && hits.length > 0 && <span class="show-hits"><Button onClick={onList}>Show them</Button></span>}
        </p>
      )}
      <ul class={`plain${isSearching && isListing ? '' : ' folded'}`}>
        {isSearching
          ? hits.map(({ path, section, heading }) => (
            <li key={`${path} ${section}`}>
              <a href={`#/manual/${path}/${section}`}>{heading}</a> <span class="small soft">{pages.find((page) => page.path === path)?.title}</span>
            </li>
          ))
          : pages.map(({ path, title }) => <li key={path}><a href={`#/manual/${path}/`} aria-current={path === current ? 'page' : undefined}>{title}</a></li>)}
      </ul>
    </nav>
  );
}

async function readContents(signal: AbortSignal) {
  return contentsOf(await readPage(indexPage, signal));
}

async function readSections(signal: AbortSignal): Promise<Section[]> {
  const pages = await readContents(signal);
  return (await Promise.all(pages.map(async ({ path }) => sectionsOf(path, await readPage(path, signal))))).flat();
}
