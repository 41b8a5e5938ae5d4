import { useEffect, useRef, useState } from 'preact/hooks';
import { count } from '../../recording/words';
import { Button, Tabs } from '../../ui/parts';
import { size } from './bytes';
import { DiffView } from './DiffView';
import { walkBack, type Ending, type History } from './history';
import { read, type Entry } from './store';
import { problemOf, troubleOf, type Trouble } from './trouble';
import { TroubleNote } from './TroubleNote';
import { glimpseOfChange } from './value';
import { ValueView } from './ValueView';
import { WrittenAt } from './WrittenAt';

/** Versions asked for at a time: fewer of large values, so that a click never loads more than some megabytes. */
function stepFor(entry: Entry): number {
  return Math.max(3, Math.min(20, Math.floor(4_000_000 / (entry.value.length + 1))));
}

async function readAt(key: string, revision: number, signal: AbortSignal) {
  try {
    return await read(key, revision, signal);
  } catch (error) {
    if (problemOf(error) === 'compacted') return null;
    throw error;
  }
}

type Compare = 'change' | 'now' | 'value';

export function HistoryView({ entry, isBusy, isDeleted = false, onRevert }: {
  entry: Entry; isBusy: boolean; isDeleted?: boolean; onRevert?: (to: Entry) => void;
}) {
  const { versions, ending, trouble, isLoading, more } = useHistory(entry);
  const [chosen, choose] = useState(entry.modRevision);
  const [compare, setCompare] = useState<Compare>('change');
  const at = Math.max(0, versions.findIndex((one) => one.modRevision === chosen));
  const shown = versions[at] ?? entry;
  const before = versions[at + 1];
  const isNow = at === 0 && !isDeleted;
  return (
    <div class="history">
      <div class="versions">
        <ol class="plain" aria-label="Versions, newest first">
          {versions.map((one, index) => (
            <li key={one.modRevision}>
              <button type="button" aria-current={one === shown ? 'true' : undefined} onClick={() => choose(one.modRevision)}>
                <span class="when">{index === 0 && !isDeleted ? 'Now' : `Revision ${count(one.modRevision)}`}</span>
                <WrittenAt revision={one.modRevision} />
                <span class="glimpse cut">{one.value.length === 0 ? <i>empty</i> : glimpseOfChange(one.value, versions[index + 1]?.value)}</span>
              </button>
            </li>
          ))}
        </ol>
        <div class="ending small faint">
          {trouble ? <TroubleNote trouble={trouble}><Button onClick={more}>Try again</Button></TroubleNote>
            : ending.is === 'open' ? <Button busy={isLoading} onClick={more}>{isLoading ? 'Loading history…' : 'Older versions'}</Button>
              : <p>{endingWords(ending)}</p>}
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
              : ending.is === 'open' ? <p class="faint">The version before it is not loaded yet.</p>
                : <><p class="faint small">{ending.is === 'created' ? 'It created the key.' : 'Earlier versions were compacted.'}</p><ValueView value={shown.value} /></>}
      </div>
    </div>
  );
}

function endingWords(ending: Ending): string {
  return ending.is === 'created'
    ? `Created at revision ${count(ending.at)}.`
    : ending.is === 'compacted' ? `Compaction removed the versions before revision ${count(ending.before)}.` : '';
}

function useHistory(entry: Entry) {
  const [history, setHistory] = useState<History>({ versions: [entry], ending: { is: 'open', before: entry.modRevision } });
  const [trouble, setTrouble] = useState<Trouble | null>(null);
  const [isLoading, setLoading] = useState(false);
  const stop = useRef(new AbortController());
  const load = async (known: readonly Entry[]) => {
    const oldest = known.at(-1) as Entry;
    stop.current.abort();
    const { signal } = stop.current = new AbortController();
    setLoading(true);
    setTrouble(null);
    try {
      const older = await walkBack((revision) => readAt(entry.key, revision, signal), oldest, stepFor(oldest));
      if (!signal.aborted) setHistory({ versions: [...known, ...older.versions], ending: older.ending });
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
    if (follows && hasRoom && history.ending.is !== 'open') setHistory({ ...history, versions: [entry, ...history.versions] });
    else if (newest !== entry || history.versions.length === 1) {
      setHistory({ versions: [entry], ending: { is: 'open', before: entry.modRevision } });
      void load([entry]);
    }
  }, [entry]);
  useEffect(() => () => stop.current.abort(), []);
  return { ...history, trouble, isLoading, more: () => { void load(history.versions); } };
}

/** A watched key's history starts over from the newest version beyond these. */
const versionsMax = 500;
const bytesMax = 16_000_000;
