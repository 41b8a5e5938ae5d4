import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useKeys } from '../../keys';
import { count, duration } from '../../recording/words';
import { useAction } from '../../ui/action';
import { confirmed, type Question } from '../../ui/confirm';
import { Badge, Button, Tabs } from '../../ui/parts';
import { useLoaded } from '../../ui/reader';
import { say } from '../../ui/toast';
import { nameOf, size, textOf, type Key } from './bytes';
import type { Change } from './changes';
import { begunEdit, Editor } from './Editor';
import { HistoryView } from './HistoryView';
import { KeyName } from './KeyName';
import { leaseLeft, read, remove, write, type Entry, type Found } from './store';
import { troubleOf, type Trouble } from './trouble';
import { TroubleNote } from './TroubleNote';
import { glimpse } from './value';
import { ValueView } from './ValueView';
import { entryOf, lastLife } from './watch';

export interface KeyPanelProps {
  name: Key;
  /** The newest change of this key that a watch told of. */
  news: Change | null;
  /** Null while the user's permissions load. */
  mayWrite: boolean | null;
  onClose: () => void;
  /** Something was written here; the list should refresh. */
  onWritten: () => void;
}

export function KeyPanel({ name, news, mayWrite, onClose, onWritten }: KeyPanelProps) {
  const { found, trouble, look, lookAfterWrite } = useKey(name, news);
  const [tab, setTab] = useState<'value' | 'history'>('value');
  const [begun, setBegun] = useState(() => begunEdit(name));
  const action = useAction();
  const [failure, setFailure] = useState<Trouble | null>(null);
  const entry = found?.entry ?? null;
  const written = () => { lookAfterWrite(); onWritten(); };

  const act = (work: () => Promise<void>) => action.run(() => {
    setFailure(null);
    return work().finally(written);
  }, (error) => setFailure(troubleOf(error, true)));
  const revert = (to: Entry) => void act(async () => {
    const result = await write(name, to.value, entry?.modRevision ?? 0, entry?.lease);
    if (result.is === 'written') say(`${nameOf(name, 40)} was reverted to revision ${count(to.modRevision)}`, 'good');
    else say('The key has changed since you loaded it, so it was not reverted. Refresh and try again.', 'bad');
  });
  const onRevert = mayWrite ? revert : undefined;
  const isChangeable = entry !== null && mayWrite && !begun;
  const drop = async () => {
    if (!isChangeable || action.isBusy || !await confirmed(deletionOf(entry))) return;
    await act(async () => {
      if (await remove(name, entry.modRevision)) say(`${nameOf(name, 40)} was deleted`, 'good');
      else say('The key has changed since you loaded it, so it was not deleted. Refresh and try again.', 'bad');
    });
  };
  const edit = () => { if (isChangeable) setBegun(found); };

  useKeys('A key', [
    { key: 'e', text: 'Edit', run: edit },
    { key: 'h', text: 'Value or history', run: () => setTab(tab === 'value' ? 'history' : 'value') },
    { key: 'Delete', text: 'Delete', run: () => void drop() },
    { key: 'Escape', text: 'Close', run: onClose },
  ]);
  return (
    <section class="panel key-panel" aria-label={`Key ${nameOf(name, 80)}`}>
      <header>
        <h2><KeyName name={name} isWhole /></h2>
        <span class="push" />
        <Button look="quiet" icon="refresh" label="Refresh" onClick={look} />
        <Button look="quiet" icon="close" label="Close (Esc)" onClick={onClose} />
      </header>
      {entry && <Facts entry={entry} isFresh={news?.revision === entry.modRevision} />}
      {trouble && <TroubleNote trouble={trouble}><Button onClick={look}>Refresh</Button></TroubleNote>}
      {failure && <TroubleNote trouble={failure}><Button onClick={() => { setFailure(null); look(); }}>Refresh</Button></TroubleNote>}
      {begun ? (
        <Editor begun={begun} found={found} prefix={name} onCancel={() => setBegun(null)} onSaved={() => { setBegun(null); written(); }} />
      ) : !found ? !trouble && <p class="faint">Reading…</p> : !entry ? <Missing found={found} name={name} isBusy={action.isBusy} onRevert={onRevert} /> : (
        <>
          <div class="key-actions">
            <Tabs label="Key details" tabs={[{ value: 'value', text: 'Value' }, { value: 'history', text: 'History' }]} value={tab} onChange={setTab} />
            <div class="row">
              {mayWrite === false ? <Badge>read-only</Badge> : <Button icon="edit" disabled={!mayWrite} onClick={edit}>Edit</Button>}
              <Button look="quiet" icon="save" label="Download the value" onClick={() => download(entry)} />
              {mayWrite !== false && <Button look="quiet" icon="trash" label="Delete (Del)" disabled={!mayWrite} busy={action.isBusy} onClick={() => void drop()} />}
            </div>
          </div>
          {tab === 'value' ? <ValueView value={entry.value} /> : <HistoryView entry={entry} isBusy={action.isBusy} onRevert={onRevert} />}
        </>
      )}
    </section>
  );
}

function deletionOf(entry: Entry): Question {
  return {
    title: 'Delete this key?', yes: 'Delete', no: 'Keep it',
    text: (
      <>
        <p><KeyName name={entry.key} /></p>
        <p class="code cut soft">{glimpse(entry.value, 100)}</p>
        <p class="soft">
          {entry.version === 1 ? 'It has one version.' : `It has had ${count(entry.version)} versions.`} Until they are compacted, they can be read at
          their revisions; the newest is {count(entry.modRevision)}.
        </p>
      </>
    ),
  };
}

/** The key as it was read, or as a watch has reported it since. Nothing is found after a failed read, or between a write and its read. */
function useKey(name: Key, news: Change | null) {
  const [turn, setTurn] = useState(0);
  const [writes, setWrites] = useState(0);
  const { found: loaded, error } = useLoaded((signal) => read(name, 0, signal), [name, writes], turn);
  const lastNews = useRef(news);
  lastNews.current = news ?? lastNews.current;
  const told = useMemo(() => lastNews.current && foundOf(lastNews.current), [lastNews.current]);
  return {
    found: !loaded ? null : told && told.revision > loaded.revision ? told : loaded,
    trouble: error ? troubleOf(error, false) : null,
    look: () => setTurn((before) => before + 1),
    lookAfterWrite: () => setWrites((before) => before + 1),
  };
}

function foundOf(change: Change): Found {
  return { revision: change.revision, entry: change.isDelete ? null : entryOf(change) };
}

function Facts({ entry, isFresh }: { entry: Entry; isFresh: boolean }) {
  return (
    <p class="facts small">
      <span>{size(entry.value.length)}</span>
      <span key={entry.modRevision} class={isFresh ? 'lit' : ''}>written at revision <b>{count(entry.modRevision)}</b></span>
      <span>version {count(entry.version)}</span>
      {entry.version > 1 && <span>created at {count(entry.createRevision)}</span>}
      {entry.lease !== '0' && <Lease key={entry.lease} lease={entry.lease} />}
    </p>
  );
}

function Lease({ lease }: { lease: string }) {
  const [text, setText] = useState('has a lease');
  useEffect(() => {
    const stop = new AbortController();
    const look = () => leaseLeft(lease, stop.signal).then(
      (now) => setText(now ? `ends in ${duration(now.left * 1000)} unless its lease is renewed` : 'its lease has expired'), () => setText('has a lease'));
    void look();
    const timer = setInterval(look, 5000);
    return () => { stop.abort(); clearInterval(timer); };
  }, [lease]);
  return <span class="lease" title={`Lease ${BigInt(lease).toString(16)}`}>{text}</span>;
}

function Missing({ found, name, isBusy, onRevert }: { found: Found; name: Key; isBusy: boolean; onRevert?: (to: Entry) => void }) {
  const [showsHistory, showHistory] = useState(false);
  const { found: life, error } = useLoaded((signal) => lastLife(name, signal), [name], found);
  const trouble = error ? troubleOf(error, false) : null;
  return (
    <>
      <div class="trouble calm">
        <strong>There is no such key</strong>
        <p>
          {life ? `It was deleted at revision ${count(life.ended)}, or its lease expired.` : `It does not exist at revision ${count(found.revision)}.`}
          {life === null && ' It has no history either.'}
          {life === undefined && !trouble && ' Checking its history…'}
        </p>
      </div>
      {trouble && <TroubleNote trouble={trouble} />}
      {life && (
        <>
          <div class="row">
            <h3>Last written at revision {count(life.entry.modRevision)}</h3>
            <span class="push" />
            <Button pressed={showsHistory} onClick={() => showHistory(!showsHistory)}>History</Button>
            {onRevert && <Button icon="undo" busy={isBusy} onClick={() => onRevert({ ...life.entry, lease: '0' })}>Recreate it</Button>}
          </div>
          {showsHistory
            ? <HistoryView entry={life.entry} isBusy={isBusy} deletedAt={life.ended} onRevert={onRevert} />
            : <ValueView value={life.entry.value} />}
        </>
      )}
    </>
  );
}

function download(entry: Entry): void {
  const name = (textOf(entry.key) ?? 'value').split('/').filter(Boolean).at(-1) ?? 'value';
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([entry.value], { type: 'application/octet-stream' }));
  link.download = name.replace(/[\u0000-\u001f<>:"\\|?*]/g, '_').slice(0, 100);
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}
