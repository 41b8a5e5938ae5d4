import { useEffect, useLayoutEffect, useMemo, useReducer, useRef, useState } from 'preact/hooks';
import { useKeys } from '../../keys';
import { recent } from '../../live';
import { connection } from '../../stream';
import type { RecordedEvent } from '../../recording/format';
import { lanesOf, lateText, type Lanes } from '../../recording/lanes';
import { Recording } from '../../recording/recording';
import { dayAndTime, duration, isStory, otherDay, simulatedTime, timeOfDay } from '../../recording/words';
import { go, route } from '../../route';
import { Button, Empty } from '../../ui/parts';
import { sayError } from '../../ui/toast';
import { EventList } from '../cluster/EventList';
import { Inspector } from '../cluster/Inspector';
import { LogTable } from '../cluster/LogTable';
import { useCalm } from '../cluster/shown';
import { Stage, type Selection } from '../cluster/Stage';
import { LiveTitle, StageTitle } from '../cluster/StageNotes';
import { Controls } from './Controls';
import type { View } from './paint';
import { paces, TimePlayer } from './player';
import { closeFile, isReading, openFile, recallLive, source } from './source';
import { Timeline } from './Timeline';
import './time.css';

const refresh = 100;
const listedMax = 240;
const linkDelay = 150;
const spanMin = 5;

export function Time({ rest }: { rest: string[] }) {
  const { recording, isLive, name, problems, header } = source.value;
  const player = useMemo(() => new TimePlayer(recording, isLive), [recording]);
  const [, update] = useReducer((count: number) => count + 1, 0);
  const [zoom, setZoom] = useState<View | null>(null);
  const [selection, setSelection] = useState<Selection>(null);
  const [withMessages, setWithMessages] = useState(false);
  const [current, setCurrent] = useState<RecordedEvent | undefined>();
  const lanes = useLanes(recording, isLive);
  const input = useRef<HTMLInputElement>(null);
  const hasDates = isLive || header.source === 'cluster';
  const clock = hasDates ? preciseTime : simulatedTime;

  const isOpen = connection.value.is === 'open';
  useEffect(() => { if (isOpen) void recallLive(); }, [isOpen]);
  // A link names a moment of the live cluster.
  useLayoutEffect(() => { if (rest[0] && !isLive) closeFile(); }, [rest[0]]);
  // A link may lead to a time that is still to be read.
  const wanted = useRef<number | null>(null);
  const linked = useRef('');
  useEffect(() => {
    const t = Number(rest[0]);
    wanted.current = isLive && rest[0] && rest[0] !== linked.current && Number.isFinite(t) ? t : null;
    linked.current = '';
  }, [player, rest[0]]);
  // The address names the paused moment. Browsers limit how often it may change, so it waits for a drag to rest.
  const moment = isLive && !player.isNow && !player.isPlaying ? String(player.shown) : '';
  useEffect(() => {
    const timer = setTimeout(() => {
      const isLeft = route.peek().view !== 'time' || source.peek().recording !== recording;
      if (wanted.current !== null || isLeft || moment === (route.peek().rest[0] ?? '')) return;
      linked.current = moment;
      go('time', moment ? [moment] : [], true);
    }, linkDelay);
    return () => clearTimeout(timer);
  }, [moment, recording]);
  const hasEvents = recording.length > 0;
  const hasReachedLink = Number(rest[0]) <= player.end; // A new stream starts in the past.
  useEffect(() => {
    if (wanted.current === null || !hasEvents) return;
    player.seek(wanted.current);
    if (recording.from <= wanted.current && hasReachedLink) wanted.current = null;
    update(0);
  }, [player, rest[0], hasEvents, hasReachedLink, isReading.value]);
  useEffect(() => {
    setZoom(null);
    setSelection(null);
    setCurrent(undefined);
    let ticks = 0;
    // A picture that stands is drawn anew for the words that say how long ago it was.
    const timer = setInterval(() => { if (player.isNow || player.isPlaying || ++ticks % 10 === 0) update(0); }, refresh);
    return () => clearInterval(timer);
  }, [player]);

  const isListed = (event: RecordedEvent) => isStory(event) || event.k === 'operation' || (withMessages && (event.k === 'message' || event.k === 'lost'));
  const seek = (t: number) => {
    wanted.current = null;
    player.seek(t);
    player.isPlaying = false;
    setCurrent(undefined);
    update(0);
  };
  const show = (event: RecordedEvent) => {
    seek(event.t);
    setCurrent(event);
    // Others tell that a node was killed.
    const node = event.k === 'fault' ? event.nodes?.[0] ?? event.n : event.n;
    setSelection(event.k === 'message' ? { message: event } : recording.stateAt(event.t).nodes.has(node) ? { node } : null);
  };
  const step = (by: 1 | -1, isWanted: (event: RecordedEvent) => boolean) => {
    const from = current ? recording.indexOf(current) : recording.after(player.shown) - (by > 0 ? 1 : 0);
    for (let index = from + by; index >= 0 && index < recording.length; index += by) {
      const event = recording.event(index) as RecordedEvent;
      if (isWanted(event)) return show(event);
    }
  };
  const play = () => {
    wanted.current = null;
    if (player.isNow) seek(player.shown);
    else {
      if (player.shown >= player.end - 1 && !isLive) player.seek(recording.from);
      player.isPlaying = !player.isPlaying;
      setCurrent(undefined);
    }
    update(0);
  };
  const toNow = () => {
    wanted.current = null;
    player.toNow();
    setCurrent(undefined);
    setSelection(null);
    if (rest[0]) go('time', [], true);
    update(0);
  };
  const setPace = (pace: number) => {
    if (player.isNow) player.seek(player.shown);
    player.pace = pace;
    update(0);
  };
  const isEvent = (event: RecordedEvent) => isListed(event) || event.k === 'message' || (event.k === 'state' && event.role !== undefined);
  useKeys('Time', [
    { key: ' ', text: 'Play or pause', run: play },
    { key: 'ArrowLeft', text: 'One event back', run: () => step(-1, isEvent) },
    { key: 'ArrowRight', text: 'One event forward', run: () => step(1, isEvent) },
    { key: 'Shift+ArrowLeft', text: 'Previous event, skipping messages', run: () => step(-1, isStory) },
    { key: 'Shift+ArrowRight', text: 'Next event, skipping messages', run: () => step(1, isStory) },
    { key: '-', text: 'Slower', run: () => setPace(paces[Math.max(0, paces.indexOf(player.pace as 1) - 1)] ?? 1) },
    { key: '+', text: 'Faster', run: () => setPace(paces[Math.min(paces.length - 1, paces.indexOf(player.pace as 1) + 1)] ?? 1) },
    { key: 'Home', text: 'To the beginning', run: () => seek(recording.from) },
    { key: 'n', text: isLive ? 'Back to now' : 'To the end', run: toNow },
    ...selection ? [] : [{ key: 'Escape', text: isLive ? 'Back to now' : 'To the end', run: toNow }],
  ]);
  const drop = (event: DragEvent) => {
    event.preventDefault();
    const file = event.dataTransfer?.files[0];
    if (file) openFile(file).catch(sayError);
  };

  const isPast = !player.isNow && isLive;
  const whole = { from: recording.from, to: Math.max(player.end, recording.from + spanMin) };
  const view = follow(zoom, whole, player.shown);
  const state = recording.stateAt(player.shown);
  const calm = useCalm(state);
  const happened = withMessages ? recording.after(player.shown) : countUntil(lanes.story, player.shown);
  const listed = useMemo(
    () => withMessages ? listAround(recording, player.shown, isListed) : listAround(lanes.story, player.shown),
    [recording, withMessages, happened, lanes.story.length],
  );
  const past = listed.findLast((event) => event.t <= player.shown);
  const zoomBy = (factor: number, at: number) => {
    const span = Math.max(spanMin, (view.to - view.from) * factor);
    if (span >= whole.to - whole.from) return setZoom(null);
    const from = at - (span * (at - view.from)) / (view.to - view.from);
    setZoom({ from, to: from + span });
  };
  if (recording.length === 0) {
    return <Empty title={isReading.value || 'Nothing is recorded yet'}><p>Events appear here as soon as a node reports them.</p></Empty>;
  }
  return (
    <div class={`time${isPast ? ' past' : ''}`} onDragOver={(event) => event.preventDefault()} onDrop={drop}>
      <section class="panel when" aria-label="Time">
        <Controls
          player={player} day={hasDates ? otherDay(player.shown) : ''} clock={clock} onPlay={play} onNow={toNow} onPace={setPace} onStep={(by) => step(by, isEvent)}
          onOpen={() => input.current?.click()} onStart={() => seek(recording.from)}
        >
          {isPast && (
            <p class="notice-past" role="status">
              <span><b>The past</b>, {duration(Math.max(0, player.end - player.shown))} ago</span>
              <Button onClick={toNow}>Back to now <kbd>N</kbd></Button>
            </p>
          )}
        </Controls>
        {!isLive && (
          <p class="notice-past wide">
            <span><b>{name}</b>{header.title && ` · ${header.title}`} · {header.source === 'simulator' ? 'a run of the simulator' : 'a recording of a cluster'}</span>
            <Button onClick={closeFile}>Close the file</Button>
          </p>
        )}
        {lanes.violations[0] && (
          <p class="violated">
            <span><b>Violated</b> at {clock(lanes.violations[0].t)}: {lanes.violations[0].text}</span>
            <Button onClick={() => seek(lanes.violations[0]?.t ?? 0)}>Show</Button>
          </p>
        )}
        {!isReading.value && wanted.current !== null && wanted.current < recording.from && (
          <p class="small problem">The linked moment is older than the nodes’ recordings. This is the earliest one available.</p>
        )}
        {problems.map((problem) => <p class="small problem" key={problem}>{problem}</p>)}
        {!isReading.value && lanes.late.length > 0 && <p class="small faint">{lateText(lanes.late, hasDates ? dayAndTime : clock)}</p>}
        {isReading.value && <p class="small faint" role="status">{isReading.value}</p>}
        <Timeline lanes={lanes} view={view} now={player.shown} clock={clock} onSeek={seek} onZoom={zoomBy} />
        <input
          ref={input} type="file" accept=".gz,.jsonl,.json,.txt" hidden aria-label="A recording"
          onChange={(event) => {
            const file = event.currentTarget.files?.[0];
            event.currentTarget.value = '';
            if (file) openFile(file).catch(sayError);
          }}
        />
      </section>
      <section class="panel ring" aria-label={isPast ? `The cluster at ${clock(player.shown)}` : 'The cluster'}>
        {player.isNow ? <LiveTitle state={state} calm={calm} /> : <StageTitle state={state} />}
        <Stage state={state} player={player} selected={selection} onSelect={setSelection} />
      </section>
      <section class={`panel side${selection ? ' open' : ''}`} aria-label="Events and details">
        {selection ? <Inspector selection={selection} state={state} isPast={!player.isNow} clock={hasDates ? preciseDayAndTime : clock} onClose={() => setSelection(null)} /> : (
          <>
            <header>
              <h2>Events</h2>
              <span class="push" />
              <label class="small row"><input type="checkbox" checked={withMessages} onChange={(event) => setWithMessages(event.currentTarget.checked)} />Messages</label>
            </header>
            {listed.length > 0 ? <EventList events={listed} clock={hasDates ? preciseDayAndTime : clock} current={player.isNow ? undefined : current ?? past} onPick={show} label="Events" />
              : <p class="faint">Elections, faults and membership changes appear here.</p>}
          </>
        )}
      </section>
      <LogTable state={player.isNow ? calm : state} recording={recording} isCompact onSelect={(node) => setSelection({ node })} />
    </div>
  );
}

/** The zoomed part, moved along when the time runs out of it. */
function follow(zoom: View | null, whole: View, now: number): View {
  if (!zoom) return whole;
  const span = zoom.to - zoom.from;
  const from = now < zoom.from || now > zoom.to ? now - span / 2 : zoom.from;
  const start = Math.max(whole.from, Math.min(from, whole.to - span));
  return { from: start, to: start + span };
}

/** Drawn anew every second while the cluster lives, at once for a file. */
function useLanes(recording: Recording, isLive: boolean): Lanes {
  const [lanes, setLanes] = useState(() => lanesOf(recording));
  useEffect(() => {
    setLanes(lanesOf(recording));
    if (!isLive) return;
    const timer = setInterval(() => setLanes(lanesOf(recent)), 1000);
    return () => clearInterval(timer);
  }, [recording, isLive, isReading.value]);
  return lanes;
}

function countUntil(events: readonly RecordedEvent[], t: number): number {
  let count = events.length;
  while (count > 0 && (events[count - 1] as RecordedEvent).t > t) count--;
  return count;
}

/** As many events as a list can hold, before and after a time. */
function listAround(events: readonly RecordedEvent[] | Recording, t: number, isListed?: (event: RecordedEvent) => boolean): RecordedEvent[] {
  if (!(events instanceof Recording)) {
    const middle = countUntil(events, t);
    return events.slice(Math.max(0, middle - listedMax / 2), middle + listedMax / 2);
  }
  const middle = events.after(t);
  const near: RecordedEvent[] = [];
  for (let index = Math.max(0, middle - listedMax); index < Math.min(events.length, middle + listedMax); index++) {
    const event = events.event(index) as RecordedEvent;
    if (isListed?.(event)) near.push(event);
  }
  return near;
}

function preciseTime(t: number): string {
  return `${timeOfDay(t)}.${String(Math.floor(t) % 1000).padStart(3, '0')}`;
}

function preciseDayAndTime(t: number): string {
  return `${otherDay(t)} ${preciseTime(t)}`.trimStart();
}
