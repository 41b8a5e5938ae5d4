import { useEffect, useState } from 'preact/hooks';
import { useKeys } from '../../keys';
import { count, duration } from '../../recording/words';
import { Button, Dialog, Tabs } from '../../ui/parts';
import { say } from '../../ui/toast';
import { nameOf, size, textOf, type Key } from './bytes';
import type { Change } from './changes';
import { Editor, hasDraft } from './Editor';
import { HistoryView } from './HistoryView';
import { KeyName } from './KeyName';
import { leaseLeft, read, remove, write, type Entry, type Found } from './store';
import { troubleOf, type Trouble } from './trouble';
import { TroubleNote } from './TroubleNote';
import { glimpse } from './value';
import { ValueView } from './ValueView';
import { entryOf, lastLife, type Life } from './watch';

export interface KeyPanelProps {
  name: Key;
  /** The newest change of this key that a watch told of. */
  news: Change | null;
  onClose: () => void;
  /** Something was written here; the list should refresh. */
  onWritten: () => void;
}

export function KeyPanel({ name, news, onClose, onWritten }: KeyPanelProps) {
  const { found, trouble, look } = useKey(name, news);
  const [tab, setTab] = useState<'value' | 'history'>('value');
  const [isEditing, setEditing] = useState(() => hasDraft(name));
  const [isDeleting, setDeleting] = useState(false);
  const [isBusy, setBusy] = useState(false);
  const [failure, setFailure] = useState<Trouble | null>(null);
  const entry = found?.entry ?? null;
  const written = () => { look(); onWritten(); };

  const act = async (work: () => Promise<void>) => {
    setBusy(true);
    setFailure(null);
    try {
      await work();
    } catch (error) {
      setFailure(troubleOf(error, true));
    } finally {
      setBusy(false);
      written();
    }
  };
  const revert = (to: Entry) => act(async () => {
    const result = await write(name, to.value, entry?.modRevision ?? 0, entry?.lease);
    if (result.is === 'written') say(`${nameOf(name, 40)} was reverted to revision ${count(to.modRevision)}`, 'good');
    else say('The key has changed since you loaded it, so it was not reverted. Refresh and try again.', 'bad');
  });
  const drop = (seen: Entry) => act(async () => {
    setDeleting(false);
    if (await remove(name, seen.modRevision)) say(`${nameOf(name, 40)} was deleted`, 'good');
    else say('The key has changed since you loaded it, so it was not deleted. Refresh and try again.', 'bad');
  });

  useKeys('A key', [
    { key: 'e', text: 'Edit', run: () => { if (entry) setEditing(true); } },
    { key: 'h', text: 'Value or history', run: () => setTab(tab === 'value' ? 'history' : 'value') },
    { key: 'Delete', text: 'Delete', run: () => { if (entry) setDeleting(true); } },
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
      {!found ? !trouble && <p class="faint">Reading…</p> : isEditing ? (
        <Editor found={found} prefix={name} onCancel={() => setEditing(false)} onSaved={() => { setEditing(false); written(); }} />
      ) : !entry ? <Missing found={found} name={name} isBusy={isBusy} onRevert={(to) => { void revert(to); }} /> : (
        <>
          <div class="key-actions">
            <Tabs label="Key details" tabs={[{ value: 'value', text: 'Value' }, { value: 'history', text: 'History' }]} value={tab} onChange={setTab} />
            <div class="row">
              <Button icon="edit" onClick={() => setEditing(true)}>Edit</Button>
              <Button look="quiet" icon="save" label="Download the value" onClick={() => download(entry)} />
              <Button look="quiet" icon="trash" label="Delete (Del)" onClick={() => setDeleting(true)} />
            </div>
          </div>
          {tab === 'value' ? <ValueView value={entry.value} /> : <HistoryView entry={entry} isBusy={isBusy} onRevert={(to) => { void revert(to); }} />}
        </>
      )}
      {isDeleting && entry && (
        <Dialog
          title="Delete this key?" onClose={() => setDeleting(false)} onSubmit={() => { void drop(entry); }}
          actions={<><Button onClick={() => setDeleting(false)}>Keep it</Button><Button look="danger" type="submit" disabled={isBusy}>Delete</Button></>}
        >
          <p><KeyName name={name} /></p>
          <p class="code cut soft">{glimpse(entry.value, 100)}</p>
          <p class="soft">
            {entry.version === 1 ? 'It has one version.' : `It has had ${count(entry.version)} versions.`} Until they are compacted, they can be read at
            their revisions; the newest is {count(entry.modRevision)}.
          </p>
        </Dialog>
      )}
    </section>
  );
}

function useKey(name: Key, news: Change | null) {
  const [found, setFound] = useState<Found | null>(null);
  const [trouble, setTrouble] = useState<Trouble | null>(null);
  const [asked, ask] = useState(0);
  useEffect(() => {
    const stop = new AbortController();
    read(name, 0, stop.signal).then((now) => {
      setFound((before) => before?.entry && now.entry && before.entry.modRevision >= now.entry.modRevision ? before : now);
      setTrouble(null);
    }, (error: unknown) => { if (!stop.signal.aborted) setTrouble(troubleOf(error, false)); });
    return () => stop.abort();
  }, [name, asked]);
  useEffect(() => {
    if (news) setFound((before) => before && before.revision >= news.revision ? before : foundOf(news));
  }, [news]);
  return { found, trouble, look: () => ask(asked + 1) };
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
      {entry.lease !== '0' && <Lease lease={entry.lease} />}
    </p>
  );
}

function Lease({ lease }: { lease: string }) {
  const [text, setText] = useState('has a lease');
  useEffect(() => {
    const stop = new AbortController();
    const look = () => leaseLeft(lease, stop.signal).then(
      (now) => setText(now ? `ends in ${duration(now.left * 1000)} unless its lease is renewed` : 'its lease has expired'), () => {});
    void look();
    const timer = setInterval(look, 5000);
    return () => { stop.abort(); clearInterval(timer); };
  }, [lease]);
  return <span class="lease" title={`Lease ${BigInt(lease).toString(16)}`}>{text}</span>;
}

function Missing({ found, name, isBusy, onRevert }: { found: Found; name: Key; isBusy: boolean; onRevert: (to: Entry) => void }) {
  const [showsHistory, showHistory] = useState(false);
  const [life, setLife] = useState<Life | null | undefined>(undefined);
  const [trouble, setTrouble] = useState<Trouble | null>(null);
  useEffect(() => {
    const stop = new AbortController();
    lastLife(name, stop.signal).then(setLife, (error: unknown) => { if (!stop.signal.aborted) setTrouble(troubleOf(error, false)); });
    return () => stop.abort();
  }, [name, found.revision]);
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
            <Button icon="undo" disabled={isBusy} onClick={() => onRevert({ ...life.entry, lease: '0' })}>Recreate it</Button>
          </div>
          {showsHistory
            ? <HistoryView entry={life.entry} isBusy={isBusy} isDeleted onRevert={onRevert} />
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
