import { useEffect, useState } from 'preact/hooks';
import { askJson } from '../../node';
import { writtenWords, type RevisionTime } from './history';

/** When a revision was written. Shows nothing if the node cannot say. */
export function WrittenAt({ revision }: { revision: number }) {
  const [known, setKnown] = useState<RevisionTime | null>(null);
  useEffect(() => {
    const stop = new AbortController();
    askJson<RevisionTime>(`v1/revision?at=${revision}&consistency=local`, { signal: stop.signal }).then(setKnown, () => undefined);
    return () => stop.abort();
  }, [revision]);
  if (known?.revision !== revision) return null;
  const time = new Date(known.time);
  const hint = known.exact ? time.toISOString() : 'This node does not know the exact time.';
  return <time class="faint small" dateTime={time.toISOString()} title={hint}>{writtenWords(known, Date.now())}</time>;
}
