import { globSync, readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { chartsOf, contentsOf, find, indexPage, isPage, renderPage, sectionsOf } from '../src/views/manual/render';

const root = `${import.meta.dirname}/../..`;
const served = readdirSync(`${root}/docs`, { recursive: true }).map((name) => `docs/${name}`).filter(isPage);
const samples = globSync(['samples/*/README.md', 'samples/*/*.cs', 'samples/*/AppHost/*.cs'], { cwd: root }).map((path) => path.replaceAll('\\', '/'));
const read = (path: string) => readFileSync(`${root}/${path}`, 'utf8');

test('every link between pages of the manual leads to a page and a section', () => {
  const pages = new Map(['README.md', 'CHANGELOG.md', ...served, ...samples].map((path) => [path, renderPage(path, readFileSync(`${root}/${path}`, 'utf8'))]));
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
  const sections = sectionsOf('a.md', '# Backups\n\nA disk quota.\n\n```sh\n# quota disk\n```\n\n## The disk `quota`\n\n## Disk\n');
  expect(find(sections, ' QUOTA  disk').map((hit) => hit.section)).toEqual(['the-disk-quota', 'backups']);
  expect(find(sections, ' ')).toEqual([]);
});

test('a hit under a repeated heading leads to its own section', () => {
  const markdown = '### Fixed\n\na\n\n### Fixed\n\nleases\n';
  expect(find(sectionsOf('a.md', markdown), 'leases').map((hit) => hit.section)).toEqual(['fixed-1']);
  expect(renderPage('a.md', markdown)).toContain('id="manual-fixed-1"');
});

test('HTML and screenshots are left out, and a file that is not served is named', () => {
  expect(renderPage('docs/a.md', 'x <img src=y> ![<a](b.png) `<b>` [1](../src/A.cs) [2](javascript:z) [3](https://example.org/)')).toBe(
    '<p>x   <code>&lt;b&gt;</code> 1 <span class="soft">(<code>src/A.cs</code> in the repository)</span> 2 <a href="https://example.org/">3</a></p>\n');
  expect(renderPage('README.md', '<picture><source srcset="a.png"><img src="b.png" alt="Nodes"></picture>\n').trim()).toBe('');
});

test('the benchmarks show their chart', () => {
  const path = 'docs/benchmarks.md';
  const charts = new Map(chartsOf(path, read(path)).map((chart) => [chart, read(chart)]));
  expect(renderPage(path, read(path), charts)).toContain('<img src="data:image/svg+xml,%3Csvg');
});

test('the index links to the changelog and the samples, and those link to their code', () => {
  expect(renderPage(indexPage, read(indexPage))).toMatch(/"#\/manual\/CHANGELOG.md\/".*"#\/manual\/samples\/ShopJobs\/README.md\/"/s);
  for (const path of samples) expect(renderPage(path, read(path)), path).not.toContain('in the repository)');
  expect(renderPage('samples/A/B.cs', 'List<int> a;\n')).toContain('<code>List&lt;int&gt; a;');
});
