import { useEffect, useReducer } from 'preact/hooks';
import { useKeys } from '../../keys';
import { clusterNow } from '../../live';
import type { ClusterState, Fault } from '../../recording/cluster';
import { dayAndTime, duration } from '../../recording/words';
import { connection } from '../../stream';
import { ActionButton } from '../../ui/ActionButton';
import { useOwner } from './Break';
import { deedAction, deeds, doAdd, doEnd, doHealAll, undoLast } from './deeds';

/** What is broken just now: by whom, since when, until when; and how to end it. */
export function FaultList({ state, canBreak }: { state: ClusterState; canBreak: boolean }) {
  const hasOwner = useOwner();
  const [, tick] = useReducer((count: number) => count + 1, 0);
  const faults = state.activeFaults;
  const hasEnd = faults.some((fault) => fault.until);
  useEffect(() => {
    if (!hasEnd) return;
    const timer = setInterval(tick, 1000);
    return () => clearInterval(timer);
  }, [hasEnd]);
  useKeys('Faults', !canBreak ? [] : [
    { key: 'u', text: 'Undo the last action', run: () => void undoLast() },
    { key: 'h', text: 'Heal all', run: () => void doHealAll() },
  ]);
  const last = deeds.value.at(-1);
  return (
    <section class="panel faults" aria-label="Faults">
      <header>
        <h2>{faults.length > 0 ? `Faults (${faults.length})` : connection.value.is === 'lost' ? 'Faults are unknown' : 'No injected faults'}</h2>
        <span class="push" />
        {canBreak && (
          <>
            <ActionButton look="quiet" icon="undo" label={last ? `Undo: ${last.text} (u)` : 'Undo (u)'} disabled={!last} action={deedAction} run={undoLast}>Undo</ActionButton>
            <ActionButton look="quiet" icon="plus" label="Add a node: start a new one and join it" disabled={!hasOwner} run={doAdd}>Add a node</ActionButton>
            <ActionButton icon="check" label="Heal all faults (h)" disabled={faults.length === 0} action={deedAction} run={doHealAll}>Heal all</ActionButton>
          </>
        )}
      </header>
      {faults.length > 0 ? (
        <ul class="plain" tabIndex={0}>
          {faults.map((fault) => (
            <li key={fault.id}>
              <span class="what">{sentenceOf(fault)}</span>
              <span class="faint small when">
                {fault.owner && fault.owner !== 'page' ? `${fault.owner}, ` : ''}since {dayAndTime(fault.t)}
                {fault.until ? `, ends in ${duration(Math.max(0, Math.ceil((fault.until - clusterNow()) / 1000) * 1000))}` : ''}
              </span>
              {canBreak && <ActionButton look="quiet" icon="close" label={`End: ${fault.text}`} action={deedAction} run={() => doEnd(fault)} />}
            </li>
          ))}
        </ul>
      ) : <p class="soft small">{canBreak ? 'Drag a node away from the others, or choose a fault.' : 'Faults will be listed here.'}</p>}
    </section>
  );
}

/** "cuts n1 → n2" as a sentence of its own: "Cuts n1 → n2". */
function sentenceOf(fault: Fault): string {
  return fault.text.charAt(0).toUpperCase() + fault.text.slice(1);
}
