import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { href } from '../../route';
import { Empty } from '../../ui/parts';
import { useLoaded } from '../../ui/reader';
import './manual.css';
import { scrollToSection, useReadingPosition } from './position';
import { chartsOf, indexPage, isPage, renderPage } from './render';
import { readPage, Sidebar } from './Sidebar';

/** The manual of the node's own version. The route is a page's path and a section; without one, the table of contents. */
export function Manual({ rest }: { rest: string[] }) {
  const route = rest.join('/') || indexPage;
  const [, path = route, section = ''] = /^(.*?\.(?:md|cs))\/?(.*)$/.exec(route) ?? [];
  // A phone lists the hits above the page, so only at the address where they were asked for.
  const [searchedAt, setSearchedAt] = useState<string | null>(null);
  // A link to the current address causes no navigation.
  const [repeats, setRepeats] = useState(0);
  useLayoutEffect(() => { if (repeats > 0) scrollToSection(section); }, [repeats]);
  const follow = (event: MouseEvent) => {
    const link = (event.target as Element).closest('a');
    const isRepeat = link?.getAttribute('href') === location.hash;
    // Back from a hit shows the list again, but no link does.
    if (isRepeat || link?.closest('.manual')) setSearchedAt(null);
    if (isRepeat) setRepeats(repeats + 1);
  };
  return (
    <div class="manual-view" onClick={follow}>
      <Sidebar current={path} isListing={searchedAt === route} onList={() => setSearchedAt(route)} />
      <Article path={path} section={section} />
    </div>
  );
}

function Article({ path, section }: { path: string; section: string }) {
  const { found: html, problem } = useLoaded((signal) => load(path, signal), [path]);
  const article = useRef<HTMLElement>(null);
  useReadingPosition(article, html, section);
  if (problem) return <Empty title="This page cannot be shown"><p>{problem} <a href={href('manual')}>Go to the contents</a></p></Empty>;
  if (html === undefined) return <p class="faint" role="status">Loading…</p>;
  return (
    <div class="panel manual">
      <a href={href('manual')}>Contents</a>
      <article ref={article} dangerouslySetInnerHTML={{ __html: html }} />
    </div>
  );
}

async function load(path: string, signal: AbortSignal): Promise<string> {
  if (!isPage(path)) throw new Error('The manual has no such page.');
  const text = await readPage(path, signal);
  const charts = await Promise.all(chartsOf(path, text).map(async (chart) => [chart, await readPage(chart, signal)] as const));
  return renderPage(path, text, new Map(charts));
}
