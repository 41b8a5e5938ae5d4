import { Marked } from 'marked';

export const indexPage = 'docs/README.md';

/** Whether the node serves this file of the source tree: the list is in src/Kvorum.Server.Hosting/Dashboard/Bundle.targets. */
export function isPage(path: string): boolean {
  return /^(README|CHANGELOG|docs\/(guide\/)?[\w-]+|samples\/\w+\/README)\.md$|^samples\/\w+\/(AppHost\/)?\w+\.cs$/.test(path);
}

export interface Page {
  path: string;
  title: string;
}

const resolve = (link: string, page: string) => new URL(link, `file:///${page}`);

/** The pages that the index links to, in its order. */
export function contentsOf(index: string): Page[] {
  const links = [...index.matchAll(/\[([^\]]+)\]\(([^)#]+)\)/g)];
  const pages = links.map(([, text = '', link = '']) => ({ path: resolve(link, indexPage).pathname.slice(1), title: text.charAt(0).toUpperCase() + text.slice(1) }));
  return pages.filter(({ path }, at) => isPage(path) && pages.findIndex((other) => other.path === path) === at);
}

export interface Section {
  path: string;
  /** The heading's anchor and text. */
  section: string;
  heading: string;
  /** In lower case, with the heading. */
  text: string;
}

/** Makes the anchors of one page's headings, in their order. A repeated one is numbered, as on GitHub. */
function anchors(): (heading: string) => string {
  const counts = new Map<string, number>();
  return (heading) => {
    const anchor = heading.toLowerCase().replace(/[^\w -]/g, '').replaceAll(' ', '-');
    const count = counts.get(anchor) ?? 0;
    counts.set(anchor, count + 1);
    return count === 0 ? anchor : `${anchor}-${count}`;
  };
}

export function sectionsOf(path: string, markdown: string): Section[] {
  const anchorOf = anchors();
  const sections: Section[] = [];
  for (const token of new Marked().lexer(markdown)) {
    if (token.type === 'heading') sections.push({ path, section: anchorOf(String(token.text)), heading: String(token.text).replaceAll('`', ''), text: '' });
    const last = sections.at(-1);
    if (last) last.text += token.raw.toLowerCase();
  }
  return sections;
}

/** The sections that contain all the words, in any case. Those with the words in their heading come first. */
export function find(sections: readonly Section[], query: string): Section[] {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const has = (text: string) => words.length > 0 && words.every((word) => text.includes(word));
  const rank = ({ heading }: Section) => has(heading.toLowerCase()) ? 0 : 1;
  return sections.filter(({ text }) => has(text)).sort((one, other) => rank(one) - rank(other));
}

/** The charts that a page shows. The node has no other pictures. */
export function chartsOf(path: string, markdown: string): string[] {
  return [...markdown.matchAll(/!\[[^\]]*\]\(([^)]+\.svg)\)/g)].map(([, link = '']) => resolve(link, path).pathname.slice(1));
}

const escaped = (text: string) => text.replace(/[&<>"]/g, (letter) => `&#${letter.charCodeAt(0)};`);

/**
 * A page of the manual as HTML. Its own HTML and its screenshots are left out. A link to a file that the node does not
 * serve becomes text that names the file.
 * @param charts The SVG text of each of `chartsOf`.
 */
export function renderPage(path: string, text: string, charts: ReadonlyMap<string, string> = new Map()): string {
  const markdown = path.endsWith('.md') ? text : `# ${path}\n\n\`\`\`\`\n${text.trimEnd()}\n\`\`\`\``;
  const anchorOf = anchors();
  return new Marked({
    tokenizer: { url: () => undefined }, // An address in running text is an example, not a link.
    renderer: {
      html: () => '',
      image({ href, text }) {
        const svg = charts.get(resolve(href, path).pathname.slice(1));
        // Inline, because the page may not load pictures from the member to which it has failed over.
        return svg ? `<span class="figure" tabindex="0"><img src="data:image/svg+xml,${encodeURIComponent(svg)}" alt="${escaped(text)}"></span>` : '';
      },
      heading({ tokens, depth, text }) {
        return `<h${depth + 1} id="manual-${anchorOf(text)}">${this.parser.parseInline(tokens)}</h${depth + 1}>`;
      },
      link({ href, tokens }) {
        if (/^https?:/.test(href)) return false;
        const url = resolve(href, path);
        const [page, text] = [url.pathname.slice(1), this.parser.parseInline(tokens)];
        if (url.protocol !== 'file:') return text;
        if (isPage(page)) return `<a href="#/manual/${page}/${encodeURIComponent(url.hash.slice(1))}">${text}</a>`;
        return `${text} <span class="soft">(${text.includes(page) ? '' : `<code>${escaped(page)}</code> `}in the repository)</span>`;
      },
    },
  }).parse(markdown, { async: false })
    .replaceAll('<pre>', '<pre tabindex="0">').replaceAll('<table>', '<table class="table" tabindex="0">').replaceAll('<th></th>', '<td></td>')
    .replaceAll('<p></p>', '');
}
