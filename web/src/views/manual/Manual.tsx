import { useEffect, useState } from 'preact/hooks';
import { rootUrl } from '../../node';
import { href } from '../../route';
import { Empty } from '../../ui/parts';
import './manual.css';
import { indexPage, isPage, renderPage } from './render';
import { readPage, Sidebar } from './Sidebar';

/** The manual of the node's own version. The route is a page's path and a section; without one, the table of contents. */
export function Manual({ rest }: { rest: string[] }) {
  const route = rest.join('/') || indexPage;
  const [, path = route, section] = /^(.*?\.md)\/?(.*)$/.exec(route) ?? [];
  return <div class="manual-view"><Sidebar current={path} /><Article path={path} section={section} /></div>;
}

function Article({ path, section }: { path: string; section: string | undefined }) {
  const [loaded, setLoaded] = useState({ path: '', html: '', problem: '' });
  useEffect(() => {
    const stop = new AbortController();
    const show = (html: string, problem: string) => { if (!stop.signal.aborted) setLoaded({ path, html, problem }); };
    load(path, stop.signal).then((html) => show(html, ''), (error: Error) => show('', error.message));
    return () => stop.abort();
  }, [path, rootUrl.value]);
  useEffect(() => {
    const heading = document.getElementById(`manual-${section}`);
    if (heading) heading.scrollIntoView();
    else window.scrollTo(0, 0);
  }, [loaded.path, section]);
  if (loaded.path !== path) return <p class="faint" role="status">Loading…</p>;
  if (loaded.problem) return <Empty title="This page cannot be shown"><p>{loaded.problem} <a href={href('manual')}>Go to the contents</a></p></Empty>;
  return (
    <div class="panel manual">
      <a href={href('manual')}>Contents</a>
      <article dangerouslySetInnerHTML={{ __html: loaded.html }} />
    </div>
  );
}

async function load(path: string, signal: AbortSignal): Promise<string> {
  if (!isPage(path)) throw new Error('The manual has no such page.');
  return renderPage(path, await readPage(path, signal));
}
