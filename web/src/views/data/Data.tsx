import { signal } from '@preact/signals';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useKeys } from '../../keys';
import { rootUrl } from '../../node';
import { go, href } from '../../route';
import { connection } from '../../stream';
import { Button, Dialog, Empty } from '../../ui/parts';
import { useLoaded } from '../../ui/reader';
import { covers, useWritableRanges } from './access';
import { parseAddress, partsOf, type Search } from './address';
import { nameOf, textOf, toRoute, type Key } from './bytes';
import { rowKeyOf, withChange, type Change } from './changes';
import { ChangeFeed, glimpsed } from './ChangeFeed';
import './data.css';
import { Editor } from './Editor';
import { KeyPanel } from './KeyPanel';
import { ListPanel, Way } from './ListPanel';
import { list, type Listing, type Place } from './store';
import { troubleOf, type Trouble } from './trouble';
import { watchPrefix, type WatchState } from './watch';

/** Whether the dialog for a new key is open. */
export const isCreating = signal(false);

/** `#/data/PREFIX` lists what begins with it, `#/data/PREFIX/KEY` shows a key beside that. */
export function Data({ rest }: { rest: string[] }) {
  const address = parseAddress(rest);
  const { prefix, selected, search } = address;
  const writable = useWritableRanges();
  const mayCreate = Boolean(writable?.length);
  const [hasFolders, setFolders] = useState(true);
  const [isWatching, setWatching] = useState(false);
  const setCreating = (isOpen: boolean) => { isCreating.value = isOpen; };
  useEffect(() => () => setCreating(false), []);
  /** A key that is created while its panel is open must be read again. */
  const [creations, setCreations] = useState(0);
  const pages = usePages(prefix, hasFolders, search);
  const view = useListing(pages.place);
  const watch = useWatch(isWatching && connection.value.is !== 'asleep', pages.place, view, selected);
  const open = (key: Key | null) => go('data', partsOf({ ...address, selected: key }));
  const linkTo = (key: Key) => href('data', ...partsOf({ ...address, selected: key }));
  const created = (key: Key) => {
    setCreating(false);
    setCreations((before) => before + 1);
    view.look();
    open(key);
  };
  useKeys('Data', [
    { key: '/', text: 'Find keys', run: () => document.getElementById('data-filter')?.focus() },
    { key: 'n', text: 'New key', run: () => setCreating(mayCreate) },
    { key: 'w', text: 'Start or stop watching', run: () => setWatching(!isWatching) },
    { key: 'Backspace', text: 'Up one folder', run: () => { location.hash = href('data', toRoute(above(prefix))); } },
  ]);
  return (
    <div class={`data${selected === null ? '' : ' has-key'}`}>
      <div class="data-head row">
        <Way prefix={prefix} />
        <span class="push" />
        <Button pressed={isWatching} icon="eye" onClick={() => setWatching(!isWatching)}>{isWatching ? watchWords[watch.state.is] : 'Watch'}</Button>
        {writable?.length !== 0 && <Button look="main" icon="plus" disabled={!mayCreate} onClick={() => setCreating(true)}>New key</Button>}
      </div>
      <ListPanel
        {...address} hasFolders={hasFolders} {...view} lit={watch.lit} page={pages.number}
        linkTo={linkTo} onFind={(found) => go('data', partsOf({ ...found, selected }), true)}
        onFolders={setFolders} onLook={view.look}
        onNext={() => pages.forward(view.listing?.next ?? null)} onBack={pages.back}
      />
      {selected !== null
        ? (
          <KeyPanel
            key={`${creations} ${selected}`} name={selected} news={watch.newest.get(selected) ?? null} mayWrite={writable && covers(writable, selected)}
            onClose={() => open(null)} onWritten={view.look}
          />
        )
        : isWatching
          ? <ChangeFeed state={watch.state} changes={watch.feed} prefix={prefix} linkTo={linkTo} />
          : (
            <section class="panel key-panel none">
              <Empty title="Choose a key"><p>Its value and history appear here. Watch shows changes as they happen.</p></Empty>
            </section>
          )}
      {isCreating.value && <NewKey prefix={prefix} onClose={() => setCreating(false)} onSaved={created} />}
    </div>
  );
}

function NewKey({ prefix, onClose, onSaved }: { prefix: Key; onClose: () => void; onSaved: (key: Key) => void }) {
  const [isUnsaved, setUnsaved] = useState(false);
  const [firstPrefix] = useState(prefix);
  return (
    <Dialog title="New key" isUnsaved={isUnsaved} onClose={onClose}>
      <Editor begun={null} prefix={firstPrefix} onUnsaved={setUnsaved} onCancel={onClose} onSaved={onSaved} />
    </Dialog>
  );
}

const watchWords: Record<WatchState['is'], string> = { connecting: 'Connecting …', live: 'Watching', lost: 'Reconnecting…', ended: 'Watch ended' };

function above(prefix: Key): Key {
  return prefix.slice(0, prefix.slice(0, -1).lastIndexOf('/') + 1);
}

/** Where the page begins that is shown, and where those before it began. */
function usePages(prefix: Key, wantsFolders: boolean, search: Search | null) {
  const contains = search?.mode === 'contains' ? textOf(search.text) ?? nameOf(search.text) : '';
  const first = search?.mode === 'jump' ? prefix + search.text : prefix;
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
  const [turn, setTurn] = useState(0);
  /** Changes that arrive while a request is in flight may be newer than its response. */
  const missed = useRef<((listing: Listing) => Listing)[] | null>(null);
  const { found, error, isLoading } = useLoaded(async (signal) => {
    const changes: NonNullable<typeof missed.current> = missed.current = [];
    const listing = await list(place, signal).finally(() => { if (missed.current === changes) missed.current = null; });
    return changes.reduce((changed, with_) => with_(changed), listing);
  }, [place], turn);
  const [watched, setWatched] = useState<{ of: Listing; listing: Listing } | null>(null);
  return {
    listing: watched && watched.of === found ? watched.listing : found ?? null,
    trouble: error ? troubleOf(error, false) : null, isLoading, look: () => setTurn((before) => before + 1),
    change: (with_) => {
      missed.current?.push(with_);
      if (found) setWatched((now) => ({ of: found, listing: with_(now?.of === found ? now.listing : found) }));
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
  useEffect(() => {
    setSeen({ feed: [], lit: new Map(), newest: new Map() });
    if (!isOn) return;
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
  }, [isOn, prefix, rootUrl.value]);
  return { state, ...seen };
}
