import { signal } from '@preact/signals';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useKeys } from '../../keys';
import { rootUrl } from '../../node';
import { go, href } from '../../route';
import { connection } from '../../stream';
import { Button, Dialog, Empty } from '../../ui/parts';
import { fromRoute, keyOfText, toRoute, type Key } from './bytes';
import { rowKeyOf, withChange, type Change } from './changes';
import { ChangeFeed, glimpsed } from './ChangeFeed';
import './data.css';
import { Editor } from './Editor';
import type { Search } from './Filter';
import { KeyPanel } from './KeyPanel';
import { ListPanel, Way } from './ListPanel';
import { list, type Listing, type Place } from './store';
import { troubleOf, type Trouble } from './trouble';
import { watchPrefix, type WatchState } from './watch';

/** Whether the dialog for a new key is open. */
export const isCreating = signal(false);

/** `#/data/PREFIX` lists what begins with it, `#/data/PREFIX/KEY` shows a key beside that. */
export function Data({ rest }: { rest: string[] }) {
  const prefix = fromRoute(rest[0] ?? '');
  const selected = rest[1] === undefined ? null : fromRoute(rest[1]);
  const [hasFolders, setFolders] = useState(true);
  const [isWatching, setWatching] = useState(false);
  const setCreating = (isOpen: boolean) => { isCreating.value = isOpen; };
  useEffect(() => () => setCreating(false), []);
  const [search, setSearch] = useSearch(prefix);
  const pages = usePages(prefix, hasFolders, search);
  const view = useListing(pages.place);
  const watch = useWatch(isWatching && connection.value.is !== 'asleep', pages.place, view, selected);
  const open = (key: Key) => go('data', [toRoute(prefix), toRoute(key)]);
  const close = () => go('data', prefix ? [toRoute(prefix)] : []);
  useKeys('Data', [
    { key: '/', text: 'Find keys', run: () => document.getElementById('data-filter')?.focus() },
    { key: 'n', text: 'New key', run: () => setCreating(true) },
    { key: 'w', text: 'Start or stop watching', run: () => setWatching(!isWatching) },
    { key: 'Backspace', text: 'Up one folder', run: () => { location.hash = href('data', toRoute(above(prefix))); } },
  ]);
  return (
    <div class={`data${selected === null ? '' : ' has-key'}`}>
      <div class="data-head row">
        <Way prefix={prefix} />
        <span class="push" />
        <Button pressed={isWatching} icon="eye" onClick={() => setWatching(!isWatching)}>{isWatching ? watchWords[watch.state.is] : 'Watch'}</Button>
        <Button look="main" icon="plus" onClick={() => setCreating(true)}>New key</Button>
      </div>
      <ListPanel
        prefix={prefix} hasFolders={hasFolders} {...view} selected={selected} lit={watch.lit} page={pages.number}
        search={search} onSearch={setSearch} onPrefix={(next) => go('data', next ? [toRoute(next)] : [], true)}
        onFolders={setFolders} onLook={view.look}
        onNext={() => pages.forward(view.listing?.next ?? null)} onBack={pages.back}
      />
      {selected !== null
        ? <KeyPanel key={selected} name={selected} news={watch.newest.get(selected) ?? null} onClose={close} onWritten={view.look} />
        : isWatching
          ? <ChangeFeed state={watch.state} changes={watch.feed} prefix={prefix} />
          : (
            <section class="panel key-panel none">
              <Empty title="Choose a key"><p>Its value and history appear here. Watch shows changes as they happen.</p></Empty>
            </section>
          )}
      {isCreating.value && (
        <Dialog title="New key" onClose={() => setCreating(false)}>
          <Editor found={null} prefix={prefix} onCancel={() => setCreating(false)} onSaved={(key) => { setCreating(false); view.look(); open(key); }} />
        </Dialog>
      )}
    </div>
  );
}

const watchWords: Record<WatchState['is'], string> = { connecting: 'Connecting …', live: 'Watching', lost: 'Reconnecting…', ended: 'Watch ended' };

function above(prefix: Key): Key {
  return prefix.slice(0, prefix.slice(0, -1).lastIndexOf('/') + 1);
}

/** A search ends when its folder is left. */
function useSearch(prefix: Key): [Search | null, (search: Search | null) => void] {
  const [search, setSearch] = useState<Search | null>(null);
  const isCurrent = search?.folder === prefix;
  useEffect(() => { if (!isCurrent) setSearch(null); }, [prefix]);
  return [isCurrent ? search : null, setSearch];
}

/** Where the page begins that is shown, and where those before it began. */
function usePages(prefix: Key, wantsFolders: boolean, search: Search | null) {
  const contains = search?.mode === 'contains' ? search.text : '';
  const first = search?.mode === 'jump' ? prefix + keyOfText(search.text) : prefix;
  const hasFolders = wantsFolders && !contains;
  const [starts, setStarts] = useState<{ of: string; from: Key[] }>({ of: '', from: [] });
  const of = JSON.stringify([hasFolders, prefix, first, contains]);
  const from = starts.of === of ? starts.from : [];
  const start = from.at(-1) ?? first;
  const place = useMemo<Place>(() => ({ prefix, hasFolders, from: start, at: 0, contains }), [prefix, hasFolders, start, contains]);
  return {
    place,
    number: from.length + 1,
    forward: (next: Key | null) => { if (next !== null) setStarts({ of, from: [...from, next] }); },
    back: () => setStarts({ of, from: from.slice(0, -1) }),
  };
}

interface View {
  listing: Listing | null;
  trouble: Trouble | null;
  isLoading: boolean;
  look: () => void;
  change: (with_: (listing: Listing) => Listing) => void;
}

function useListing(place: Place): View {
  const [shown, setShown] = useState<{ place: Place; listing: Listing } | null>(null);
  const [trouble, setTrouble] = useState<Trouble | null>(null);
  const [isLoading, setLoading] = useState(true);
  const [asked, ask] = useState(0);
  /** Changes that arrive while a request is in flight may be newer than its response. */
  const missed = useRef<((listing: Listing) => Listing)[] | null>(null);
  useEffect(() => {
    const stop = new AbortController();
    const changes: NonNullable<typeof missed.current> = missed.current = [];
    setLoading(true);
    list(place, stop.signal).finally(() => { if (!stop.signal.aborted) missed.current = null; }).then((listing) => {
      setShown({ place, listing: changes.reduce((changed, with_) => with_(changed), listing) });
      setTrouble(null);
      setLoading(false);
    }, (error: unknown) => {
      if (stop.signal.aborted) return;
      setTrouble(troubleOf(error, false));
      setLoading(false);
    });
    return () => stop.abort();
  }, [place, asked, rootUrl.value]);
  // Until the next page is there the one before it stays, so that nothing jumps.
  return {
    listing: shown?.listing ?? null, trouble, isLoading, look: () => ask((count) => count + 1),
    change: (with_) => {
      missed.current?.push(with_);
      setShown((now) => now && now.place === place ? { place, listing: with_(now.listing) } : now);
    },
  };
}

const feedMax = 100;
const litMax = 1000;
/** The page is drawn anew at most this often, however many changes come. */
const drawPause = 150;

function useWatch(isOn: boolean, place: Place, view: View, selected: Key | null) {
  const [state, setState] = useState<WatchState>({ is: 'connecting' });
  const [seen, setSeen] = useState<{ feed: Change[]; lit: Map<Key, number>; newest: Map<Key, Change> }>({ feed: [], lit: new Map(), newest: new Map() });
  const now = useRef({ place, view, selected });
  now.current = { place, view, selected };
  const { prefix } = place;
  const isReady = view.listing !== null;
  useEffect(() => {
    setSeen({ feed: [], lit: new Map(), newest: new Map() });
    if (!isOn || !isReady) return;
    let waiting: Change[] = [];
    let timer = 0;
    const draw = () => {
      const changes = waiting;
      waiting = [];
      timer = 0;
      const { place, view, selected } = now.current;
      view.change((listing) => changes.reduce((list, change) => withChange(list, place, change), listing));
      setSeen((before) => {
        const lit = new Map(before.lit);
        // Values may be large: only the key that is open needs its own.
        const newest = new Map([...before.newest].filter(([key]) => key === selected));
        for (const change of changes) {
          lit.set(rowKeyOf(place, change.key), change.revision);
          if (change.key === selected) newest.set(change.key, change);
        }
        for (const key of lit.keys()) if (lit.size > litMax) lit.delete(key); else break;
        return { lit, newest, feed: [...changes.slice(-feedMax).reverse().map((change) => ({ ...change, value: change.value.slice(0, glimpsed) })), ...before.feed].slice(0, feedMax) };
      });
    };
    const stop = watchPrefix({
      prefix, onState: setState, onGap: () => now.current.view.look(),
      onChanges: (changes) => {
        waiting.push(...changes);
        timer ||= window.setTimeout(draw, drawPause);
      },
    });
    return () => { stop(); clearTimeout(timer); };
  }, [isOn, prefix, isReady, rootUrl.value]);
  return { state, ...seen };
}
