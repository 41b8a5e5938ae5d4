// Clusters that a person looks at, by name. Choosing one opens its own page, and nothing is read from another origin. The
// browser remembers the list for each address alone, so that a link takes it along.

export interface NamedCluster {
  name: string;
  url: string;
}

export const clustersMax = 50;
const nameCharactersMax = 60;
const addressCharactersMax = 300;
const handOverMark = '#/clusters?';

/** The address of a cluster's page, or null when it is none that a browser should open. */
export function addressOf(text: string): string | null {
  const trimmed = text.trim();
  if (trimmed === '' || trimmed.length > addressCharactersMax || /\s/.test(trimmed)) return null;
  try {
    const url = new URL(/^[a-z][a-z\d+.-]*:\/\//i.test(trimmed) ? trimmed : `http://${trimmed}`);
    if ((url.protocol !== 'http:' && url.protocol !== 'https:') || url.username || url.password) return null;
    return `${url.origin}${url.pathname.replace(/\/$/, '')}/`;
  } catch {
    return null;
  }
}

export interface Problems {
  name?: string;
  url?: string;
}

/** The list with one more, or what is wrong with it, in words. */
export function withCluster(list: readonly NamedCluster[], name: string, address: string): NamedCluster[] | Problems {
  const trimmed = name.trim();
  const url = addressOf(address);
  const problems: Problems = {};
  const sameUrl = list.find((one) => one.url === url);
  if (trimmed === '') problems.name = 'Enter a name.';
  else if (trimmed.length > nameCharactersMax) problems.name = `A name can have at most ${nameCharactersMax} characters; this one has ${trimmed.length}.`;
  else if (list.some((one) => one.name.toLowerCase() === trimmed.toLowerCase())) problems.name = `A cluster named “${trimmed}” already exists. Choose another name.`;
  else if (list.length >= clustersMax) problems.name = `The list is full: it holds ${clustersMax} clusters.`;
  if (!url) problems.url = 'Expected the address of one of its nodes, such as http://127.0.0.1:2379.';
  else if (sameUrl) problems.url = `This address is in the list as “${sameUrl.name}”.`;
  return problems.name || problems.url ? problems : [...list, { name: trimmed, url: url as string }];
}

/** Whether what the browser remembered is such a list. */
export function isList(value: unknown): boolean {
  return Array.isArray(value) && value.length <= clustersMax && value.every((one: unknown) => {
    const { name, url } = (one ?? {}) as Record<string, unknown>;
    return typeof name === 'string' && typeof url === 'string' && addressOf(url) === url;
  });
}

/** The link to a page that hands the list over to it. It stands behind the hash: no node is told. */
export function withList(url: string, list: readonly NamedCluster[]): string {
  return list.length > 0 ? `${url}${handOverMark}${new URLSearchParams(list.map((one) => [one.name, one.url]))}` : url;
}

/**
 * The list with what such a link hands over, or null when it is none. Anybody can write one: it is held to the same rules as
 * what a person types, and takes the place of nothing.
 */
export function merged(list: readonly NamedCluster[], hash: string): NamedCluster[] | null {
  if (!hash.startsWith(handOverMark)) return null;
  let all = [...list];
  for (const [name, url] of [...new URLSearchParams(hash.slice(handOverMark.length))].slice(0, clustersMax)) {
    const address = addressOf(url);
    // Another one may have the same name here.
    for (const free of address ? [name, `${name} at ${new URL(address).host}`] : []) {
      const next = withCluster(all, free, url);
      if (!Array.isArray(next)) continue;
      all = next;
      break;
    }
  }
  return all;
}
