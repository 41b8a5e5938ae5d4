import { useEffect, useRef, useState } from 'preact/hooks';
import { count } from '../../recording/words';
import { Button, Tabs } from '../../ui/parts';
import { size } from './bytes';
import { DiffView } from './DiffView';
import { crossDeletion, walkBack, type Ending, type History } from './history';
import { readAt, type Entry } from './store';
import { troubleOf, type Trouble } from './trouble';
import { TroubleNote } from './TroubleNote';
import { glimpseOfChange } from './value';
import { ValueView } from './ValueView';
import { lastDeletion } from './watch';
import { WrittenAt } from './WrittenAt';

/** Versions asked for at a time: fewer of large values, so that a click never loads more than some megabytes. */
function stepFor(entry: Entry): number {
  return Math.max(3, Math.min(20, Math.floor(4_000_000 / (entry.value.length + 1))));
}

type Compare = 'change' | 'now' | 'value';

export function HistoryView({ entry, isBusy, deletedAt, onRevert }: {
  entry: Entry; isBusy: boolean; deletedAt?: number; onRevert?: (to: Entry) => void;
}) {
  const { versions, deletions, ending, trouble, isLoading, more } = useHistory(entry);
  const isDeleted = deletedAt !== undefined;
  const [chosen, choose] = useState(entry.modRevision);
  const [compare, setCompare] = useState<Compare>('change');
  const at = Math.max(0, versions.findIndex((one) => one.modRevision === chosen));
  const shown = versions[at] ?? entry;
  const previous = (index: number) => versions[index]?.version === 1 ? undefined : versions[index + 1];
  const before = previous(at);
  const isNow = at === 0 && !isDeleted;
  const rows = [
    ...versions.map((one, index) => ({ revision: one.modRevision, one, index })),
    ...[...isDeleted ? [deletedAt] : [], ...deletions].map((revision) => ({ revision, one: null, index: -1 })),
  ].sort((a, b) => b.revision - a.revision);
  return (
    <div class="history">
      <div class="versions">
        <ol class="plain" aria-label="Versions, newest first">
          {rows.map(({ revision, one, index }) => !one ? (
            <li key={-revision} class="deletion">
              <span class="when">Deleted at revision {count(revision)}</span>
              <WrittenAt revision={revision} />
            </li>
          ) : (
            <li key={one.modRevision}>
              <button type="button" aria-current={one === shown ? 'true' : undefined} onClick={() => choose(one.modRevision)}>
                <span class="when">{index === 0 && !isDeleted ? 'Now' : `Revision ${count(one.modRevision)}`}</span>
                <WrittenAt revision={one.modRevision} />
                <span class="glimpse cut">{one.value.length === 0 ? <i>empty</i> : glimpseOfChange(one.value, previous(index)?.value)}</span>
              </button>
            </li>
          ))}
        </ol>
        <div class="ending small faint">
          {trouble ? <TroubleNote trouble={trouble}><Button onClick={more}>Try again</Button></TroubleNote>
            : ending.is === 'open' ? <Button busy={isLoading} onClick={more}>{isLoading ? 'Loading history…' : 'Older versions'}</Button>
              : <p>{endingWords(ending)}</p>}
          {!trouble && ending.is === 'created' && <Button busy={isLoading} onClick={more}>Search earlier history</Button>}
        </div>
      </div>
      <div class="version stack">
        <div class="row">
          <h3>{isNow ? `Now: revision ${count(shown.modRevision)}` : `Revision ${count(shown.modRevision)}`}</h3>
          <span class="faint small">version {count(shown.version)} · {size(shown.value.length)}</span>
          <span class="push" />
          {!isNow && onRevert && <Button icon="undo" busy={isBusy} onClick={() => onRevert(shown)}>Revert to this</Button>}
        </div>
        <Tabs
          label="Comparison" value={compare} onChange={setCompare}
          tabs={[{ value: 'change', text: 'What it changed' }, { value: 'now', text: isDeleted ? 'Until deletion' : 'Until now' }, { value: 'value', text: 'Its value' }]}
        />
        {compare === 'value' ? <ValueView value={shown.value} />
          : compare === 'now' ? (isNow ? <p class="faint">This is the current version.</p> : <DiffView before={shown.value} after={entry.value} label="What changed since" />)
            : before ? <DiffView before={before.value} after={shown.value} label="What this version changed" />
              : ending.is === 'open' && shown.version > 1 ? <p class="faint">The version before it is not loaded yet.</p>
                : <><p class="faint small">{shown.version === 1 ? 'It created the key.' : 'Earlier versions were compacted.'}</p><ValueView value={shown.value} /></>}
      </div>
    </div>
  );
}

function endingWords(ending: Ending): string {
  if (ending.is === 'first') {
    return `Created at revision ${count(ending.at)}. `
      + (ending.compacted > 0 ? `Compaction removed the history before revision ${count(ending.compacted)}.` : 'It did not exist before.');
  }
  return ending.is === 'created'
    ? `Created at revision ${count(ending.at)}.`
    : ending.is === 'compacted' ? `Compaction removed the versions before revision ${count(ending.before)}.` : '';
}

function beginning(entry: Entry): History {
  return { versions: [entry], deletions: [], ending: { is: 'open', before: entry.modRevision } };
}

/** One step further back. Only a click leads past a creation, because the node must replay the key's history for that. */
async function extended(known: History, signal: AbortSignal): Promise<History> {
  const oldest = known.versions.at(-1) as Entry;
  const read = (revision: number) => readAt(oldest.key, revision, signal);
  if (known.ending.is === 'created') {
    return crossDeletion(read, await lastDeletion(oldest.key, known.ending.at, signal), known, stepFor);
  }
  const older = await walkBack(read, oldest, stepFor(oldest));
  return { ...known, versions: [...known.versions, ...older.versions], ending: older.ending };
}

function useHistory(entry: Entry) {
  const [history, setHistory] = useState(beginning(entry));
  const [trouble, setTrouble] = useState<Trouble | null>(null);
  const [isLoading, setLoading] = useState(false);
  const stop = useRef(new AbortController());
  const load = async (known: History) => {
    stop.current.abort();
    const { signal } = stop.current = new AbortController();
    setLoading(true);
    setTrouble(null);
    try {
      const longer = await extended(known, signal);
      if (!signal.aborted) setHistory(longer);
    } catch (error) {
      if (!signal.aborted) setTrouble(troubleOf(error, false));
    } finally {
      if (!signal.aborted) setLoading(false);
    }
  };
  useEffect(() => {
    // A newer version of the same key stands before those that are known, when none between them is missing.
    const [newest] = history.versions;
    const follows = newest && newest.key === entry.key && newest.createRevision === entry.createRevision && newest.version === entry.version - 1;
    const hasRoom = history.versions.length < versionsMax && history.versions.reduce((sum, one) => sum + one.value.length, 0) < bytesMax;
    if (follows && hasRoom && !isLoading && history.ending.is !== 'open') setHistory({ ...history, versions: [entry, ...history.versions] });
    else if (newest !== entry || history.versions.length === 1) {
      setHistory(beginning(entry));
      void load(beginning(entry));
    }
  }, [entry]);
  useEffect(() => () => stop.current.abort(), []);
  return { ...history, trouble, isLoading, more: () => { void load(history); } };
}

/** A watched key's history starts over from the newest version beyond these. */
const versionsMax = 500;
const bytesMax = 16_000_000;
