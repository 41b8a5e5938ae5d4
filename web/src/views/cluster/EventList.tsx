import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import type { RecordedEvent } from '../../recording/format';
import { groupPreVotes, sentence } from '../../recording/words';
import { Terms } from '../../ui/Terms';
import './events.css';

export interface EventListProps {
  events: readonly RecordedEvent[];
  /** How to write a time. */
  clock: (t: number) => string;
  /** The one that happened last in the picture. */
  current?: RecordedEvent;
  onPick?: (event: RecordedEvent) => void;
  label: string;
}

/** Events in words, the newest at the bottom; it stays there while nobody scrolls up. */
export function EventList({ events, clock, current, onPick, label }: EventListProps) {
  const box = useRef<HTMLOListElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    const element = box.current;
    if (!element) return;
    const item = current && element.querySelector<HTMLElement>('[aria-current]');
    if (item) {
      const top = item.offsetTop - element.offsetTop;
      const bottom = top + item.offsetHeight;
      if (top < element.scrollTop) element.scrollTop = top;
      else if (bottom > element.scrollTop + element.clientHeight) element.scrollTop = bottom - element.clientHeight;
    }
    else if (isAtEnd.current) element.scrollTop = element.scrollHeight;
  }, [events, current]);
  const pick = useRef(onPick);
  pick.current = onPick;
  const canPick = onPick !== undefined;
  const faults = useMemo(() => new Map(events.flatMap((event) => event.k === 'fault' ? [[event.id, event] as const] : [])), [events]);
  const items = useMemo(() => groupPreVotes(events).map((group) => {
    const [event] = group;
    const words = group.length > 1
      ? { who: [...new Set(group.map((one) => one.n))].sort().join(', '), text: `started ${group.length} pre-votes`, level: 'info' }
      : sentence(event, event.k === 'healed' ? faults.get(event.id) : undefined);
    if (!words) return null;
    const inside = (
      <>
        <time>{clock(event.t)}</time>
        <span><b>{words.who}</b> <Terms text={words.text} /></span>
      </>
    );
    return (
      <li key={`${event.n} ${event.i} ${event.k} ${event.t}`} class={words.level} aria-current={current && group.includes(current) ? 'time' : undefined}>
        {canPick ? <button type="button" onClick={() => pick.current?.(event)}>{inside}</button> : inside}
      </li>
    );
  }), [events, current, clock, canPick]);
  return (
    <ol
      class="plain events" ref={box} tabIndex={0} aria-label={label}
      onScroll={(event) => {
        const { scrollTop, scrollHeight, clientHeight } = event.currentTarget;
        isAtEnd.current = scrollTop + clientHeight > scrollHeight - 24;
      }}
    >
      {items}
    </ol>
  );
}
