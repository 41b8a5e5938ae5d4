import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { contentsOf, find, indexPage, isPage, renderPage } from '../src/views/manual/render';

const root = `${import.meta.dirname}/../..`;
const served = readdirSync(`${root}/docs`, { recursive: true }).map((name) => `docs/${name}`).filter(isPage);

test('every link between pages of the manual leads to a page and a section', () => {
  const pages = new Map(['README.md', ...served].map((path) => [path, renderPage(path, readFileSync(`${root}/${path}`, 'utf8'))]));
  const links = [...[...pages.values()].join('').matchAll(/href="#\/manual\/([^"]*)\/([^"/]*)"/g)];
  expect(links.length).toBeGreaterThan(100);
  const broken = links.filter(([, path = '', section]) => !pages.get(path)?.includes(`id="manual-${section && `${section}"`}`));
  expect(broken.map(([link]) => link)).toEqual([]);
});

test('the sidebar lists each page of the manual once', () => {
  const paths = contentsOf(readFileSync(`${root}/${indexPage}`, 'utf8')).map((page) => page.path);
  expect(paths).toEqual(expect.arrayContaining(served.filter((path) => path !== indexPage)));
  expect(new Set(paths).size).toBe(paths.length);
});

test('a search finds the sections with all its words, headings first', () => {
  const pages = new Map([['a.md', '# Backups\n\nA disk quota.\n\n```sh\n# quota disk\n```\n\n## The disk `quota`\n\n## Disk\n']]);
  expect(find(pages, ' QUOTA  disk').map((hit) => hit.section)).toEqual(['the-disk-quota', 'backups']);
  expect(find(pages, ' ')).toEqual([]);
});

test('HTML is left out, and only web addresses and pages are links', () => {
  expect(renderPage('docs/a.md', 'x <img src=y> ![<a](b.png) `<b>` [1](../src/A.cs) [2](javascript:z) [3](https://example.org/)'))
    .toBe('<p>x  <i class="soft">(Picture in docs/images:  a)</i> <code>&lt;b&gt;</code> 1 2 <a href="https://example.org/">3</a></p>\n');
});
