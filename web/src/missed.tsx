import { signal } from '@preact/signals';
import { recent } from './live';
import type { Gap } from './recording/gap';
import { dayAndTime, duration } from './recording/words';
import { href } from './route';
import { Button } from './ui/parts';
import { recallLive } from './views/time/source';

interface Missed extends Gap {
  /** Null while it is read. */
  known: { from: number } | { problem: string } | null;
}

const missed = signal<Missed | null>(null);

/** Remembers what this page did not hear, and asks the nodes what they recorded meanwhile. */
export async function catchUp(gap: Gap, since: number): Promise<void> {
  // Two gaps in a row are one: the first may not have been seen yet.
  const from = Math.min(gap.from, missed.peek()?.from ?? Infinity);
  missed.value = { from, to: gap.to, known: null };
  const problem = await recallLive(since);
  if (missed.peek()?.to !== gap.to) return;
  const first = recent.event(recent.after(from))?.t ?? gap.to;
  missed.value = { from, to: gap.to, known: problem ? { problem } : { from: first } };
}

const bridged = 3000;

/** Says what was missed, until it is read. */
export function MissedNotice() {
  const now = missed.value;
  if (!now) return null;
  const { from, to, known } = now;
  return (
    <div class="notice calm" role="status">
      <strong>This page received no events for {duration(to - from)}</strong>
      <span>
        from {dayAndTime(from)} to {dayAndTime(to)}.{' '}
        {known === null ? 'Loading what the nodes recorded in that time.'
          : 'problem' in known ? `The events of that time could not be loaded: ${known.problem}`
            : <>What the nodes recorded in that time is <a href={href('time', String(Math.min(known.from, to)))}>in Time</a>{known.from - from > bridged && `; events before ${dayAndTime(known.from)} are no longer available`}.</>}
      </span>
      <span class="push" />
      <Button look="quiet" icon="close" label="Close this message" onClick={() => { missed.value = null; }} />
    </div>
  );
}
