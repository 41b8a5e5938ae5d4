import { addressOf } from '../../clusters/list';
import { info } from '../../failover';
import { askJson, hasImplicitUser, rootUrl } from '../../node';
import type { Reader } from '../../ui/reader';
import type { Key } from '../data/bytes';
import {
  addPage, fullness, percentEncoded, prefixOf, rowsMax, sumLoad,
  type Level, type Limits, type NodeLoad, type PrefixUse, type UsagePage, type UserUse, type WirePrefix,
} from './sums';

const loadInterval = 2000;

export interface Quotas {
  /** The fullest first. */
  prefixes: PrefixUse[];
  users: UserUse[];
  default: Limits;
}

interface QuotaPage extends Omit<Quotas, 'prefixes'> {
  prefixes: WirePrefix[];
  next: string | null;
}

/** Shows the sums so far after each page of the scan. */
export const readLevel = (prefix: Key): Reader<Level> => async (show, signal) => {
  let found: Level | null = null;
  do {
    const query: string = `prefix=${percentEncoded(prefix)}&limit=${rowsMax}&cursor=${found?.next ?? ''}`;
    found = addPage(found, await askJson<UsagePage>(`v1/usage?${query}`, { signal }));
    show({ found });
  } while (found.next !== null);
};

export const readQuotas: Reader<Quotas> = async (show, signal) => {
  const found: Quotas = { prefixes: [], users: [], default: {} };
  for (let cursor: string | null = ''; cursor !== null;) {
    const page: QuotaPage = await askJson(`v1/quotas?cursor=${cursor}`, { signal });
    found.prefixes.push(...page.prefixes.map(prefixOf));
    found.users.push(...page.users);
    Object.assign(found.default, page.default);
    cursor = page.next;
  }
  found.prefixes.sort((a, b) => fullness(b) - fullness(a));
  show({ found });
};

/** Asks every member that this browser may reach, again and again while the page is visible. */
export const readLoad: Reader<ReturnType<typeof sumLoad>> = async (show, signal) => {
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    if (isFirst || !document.hidden) {
      // Another member would not know a user who is named by a certificate or a proxy, and its refusal would end the session.
      const others = hasImplicitUser() ? [] : info.peek()?.failover ?? [];
      const roots = new Set([rootUrl.peek(), ...others.flatMap((url) => addressOf(url) ?? [])]);
      const results = await Promise.allSettled([...roots].map((root) => askJson<NodeLoad>('v1/usage/users', { root, signal, timeout: loadInterval })));
      const responses = results.flatMap((one) => one.status === 'fulfilled' ? [one.value] : []);
      const [own] = results;
      show(responses.length === 0 && own?.status === 'rejected' ? { problem: (own.reason as Error).message } : { found: sumLoad(responses) });
    }
    await new Promise((resolve) => setTimeout(resolve, loadInterval));
  }
};
