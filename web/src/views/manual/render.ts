import { Marked } from 'marked';

export const firstPage = 'README.md';

/** Whether the node serves this file of the source tree: the list is in Kvorum.Server.csproj. */
export function isPage(path: string): boolean {
  return path === firstPage || /^docs\/(guide\/)?[\w-]+\.md$/.test(path);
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
        const anchor = text.toLowerCase().replace(/[^\w -]/g, '').replaceAll(' ', '-');
        return `<h${depth + 1} id="manual-${anchor}">${this.parser.parseInline(tokens)}</h${depth + 1}>`;
      },
      link({ href, tokens }) {
        if (/^https?:/.test(href)) return false;
        const url = new URL(href, `file:///${path}`);
        const [page, text] = [url.pathname.slice(1), this.parser.parseInline(tokens)];
        return isPage(page) ? `<a href="#/manual/${page}/${encodeURIComponent(url.hash.slice(1))}">${text}</a>` : text;
      },
    },
  }).parse(markdown, { async: false })
    .replaceAll('<pre>', '<pre tabindex="0">').replaceAll('<table>', '<table class="table" tabindex="0">').replaceAll('<th></th>', '<td></td>');
}
