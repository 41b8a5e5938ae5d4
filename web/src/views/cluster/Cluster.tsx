import { useEffect, useMemo, useState } from 'preact/hooks';
import { useKeys } from '../../keys';
import { recent, story } from '../../live';
import type { ClusterState } from '../../recording/cluster';
import type { RecordedEvent } from '../../recording/format';
import { dayAndTime, isPreVoteNote, isStory, Story } from '../../recording/words';
import { go } from '../../route';
import { Empty } from '../../ui/parts';
import { EventList } from './EventList';
import { Inspector } from './Inspector';
import { byName } from './layout';
import { LogTable } from './LogTable';
import { LivePlayer } from './player';
import { MessageLegend } from './MessageLegend';
import { Outages } from './Outages';
import { useCalm, useShown } from './shown';
import { Stage, type Selection } from './Stage';
import { LiveTitle, SlowNote } from './StageNotes';
import './cluster.css';

const storyMax = 100;

export function Cluster(_: { rest: string[] }) {
  const player = useMemo(() => new LivePlayer(), []);
  const state = useShown(player);
  const calm = useCalm(state);
  const story = useStory(player, state);
  const [selection, setSelection] = useState<Selection>(null);
  const names = state.presentNames.sort(byName);
  useKeys('Cluster', [
    { key: ' ', text: 'Pause, and open this moment in Time', run: () => go('time', [String(Math.round(player.now()))]) },
    { key: 'n', text: 'Next node', run: () => setSelection({ node: next(names, selection) }) },
  ]);
  const look = (event: RecordedEvent) => go('time', [String(event.t)]);
  if (state.nodes.size === 0) return <Empty title="Waiting for the cluster"><p>No node has reported yet.</p></Empty>;
  return (
    <div class="cluster">
      <section class="panel ring" aria-label="The cluster now">
        <div>
          <LiveTitle state={state} calm={calm} />
          <Outages state={state} />
        </div>
        <SlowNote player={player} />
        <Stage state={state} player={player} selected={selection} onSelect={setSelection} />
      </section>
      <section class={`panel side${selection ? ' open' : ''}`} aria-label="Events and details">
        {selection
          ? <Inspector selection={selection} state={state} clock={dayAndTime} onClose={() => setSelection(null)} />
          : (
            <>
              <header><h2>Recent events</h2></header>
              {story.length > 0 ? <EventList events={story} clock={dayAndTime} onPick={look} label="Recent events" /> : <p class="faint">Elections, faults and membership changes appear here.</p>}
              <MessageLegend />
            </>
          )}
      </section>
      <LogTable state={calm} recording={recent} onSelect={(node) => setSelection({ node })} />
    </div>
  );
}

function next(names: string[], selection: Selection): string {
  const at = selection && 'node' in selection ? names.indexOf(selection.node) : -1;
  return names[(at + 1) % names.length] ?? '';
}

/** What has happened in the picture; while it is slow, it has not seen the end. */
function useStory(player: LivePlayer, version: ClusterState): RecordedEvent[] {
  const [told, setTold] = useState<RecordedEvent[]>([]);
  useEffect(() => {
    const found: RecordedEvent[] = [];
    for (let index = story.length - 1, lines = 0; index >= 0 && lines < storyMax; index--) {
      const event = story.event(index) as RecordedEvent;
      if (isStory(event) && (event.t <= player.shown || event.k === 'reach' || event.k === 'fault')) found.push(event);
      if (!isPreVoteNote(event)) lines++; // Repeated pre-votes share a line.
    }
    const teller = new Story();
    const next = found.reverse().filter((event) => teller.takes(event));
    setTold((old) => old.length === next.length && old.at(-1) === next.at(-1) ? old : next);
  }, [version]);
  return told;
}
