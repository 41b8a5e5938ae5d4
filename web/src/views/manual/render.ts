import { Marked } from 'marked';

export const indexPage = 'docs/README.md';

/** Whether the node serves this file of the source tree: the list is in Kvorum.Server.csproj. */
export function isPage(path: string): boolean {
  return path === 'README.md' || /^docs\/(guide\/)?[\w-]+\.md$/.test(path);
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

export interface Hit {
  path: string;
  /** The heading's anchor and text. */
  section: string;
  heading: string;
  /** Sections with the words in their heading come first. */
  isInHeading: boolean;
}

const anchorOf = (heading: string) => heading.toLowerCase().replace(/[^\w -]/g, '').replaceAll(' ', '-');

/** The sections that contain all the words, in any case. */
export function find(pages: ReadonlyMap<string, string>, query: string): Hit[] {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const has = (text: string) => words.length > 0 && words.every((word) => text.toLowerCase().includes(word));
  return [...pages].flatMap(([path, markdown]) => {
    const sections: { heading: string; text: string }[] = [];
    for (const token of new Marked().lexer(markdown)) {
      if (token.type === 'heading') sections.push({ heading: String(token.text), text: '' });
      const last = sections.at(-1);
      if (last) last.text += token.raw;
    }
    return sections.filter(({ text }) => has(text))
      .map(({ heading }) => ({ path, section: anchorOf(heading), heading: heading.replaceAll('`', ''), isInHeading: has(heading) }));
  }).sort((one, other) => Number(other.isInHeading) - Number(one.isInHeading));
}

const picture = (alt = '') => alt && `<i class="soft">(Picture in docs/images: ${alt.replace(/[<&]/g, ' ')})</i>`;

/** A page of the manual as HTML. Its own HTML is left out, and pictures and links to other source files become text. */
export function renderPage(path: string, markdown: string): string {
  return new Marked({
    tokenizer: { url: () => undefined }, // An address in running text is an example, not a link.
    renderer: {
      html: ({ text }) => picture(/^<img .*alt="([^"]*)"/.exec(text)?.[1]),
      image: ({ text }) => picture(text),
      heading({ tokens, depth, text }) {
        return `<h${depth + 1} id="manual-${anchorOf(text)}">${this.parser.parseInline(tokens)}</h${depth + 1}>`;
      },
      link({ href, tokens }) {
        if (/^https?:/.test(href)) return false;
        const url = resolve(href, path);
        const [page, text] = [url.pathname.slice(1), this.parser.parseInline(tokens)];
        return isPage(page) ? `<a href="#/manual/${page}/${encodeURIComponent(url.hash.slice(1))}">${text}</a>` : text;
      },
    },
  }).parse(markdown, { async: false })
    .replaceAll('<pre>', '<pre tabindex="0">').replaceAll('<table>', '<table class="table" tabindex="0">').replaceAll('<th></th>', '<td></td>');
}
