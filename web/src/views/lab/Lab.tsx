import { useEffect, useMemo, useState } from 'preact/hooks';
import { isAdmin } from '../../auth/session';
import { useKeys } from '../../keys';
import { info } from '../../live';
import { timeOfDay } from '../../recording/words';
import { go } from '../../route';
import { Empty, Tabs } from '../../ui/parts';
import { Inspector } from '../cluster/Inspector';
import { LogTable } from '../cluster/LogTable';
import { LivePlayer } from '../cluster/player';
import { useCalm, useShown } from '../cluster/shown';
import type { Selection } from '../cluster/Stage';
import { LiveTitle, SlowNote } from '../cluster/StageNotes';
import { Ask } from './Ask';
import { Board, GroupChoice } from './Board';
import { Break } from './Break';
import { FaultList } from './FaultList';
import { picture } from './tours/run';
import { TourCard } from './tours/TourCard';
import { TourList } from './tours/TourList';
import { WriterPanel } from './WriterPanel';
import { writer } from './writer';
import './lab.css';

const tabs = [
  { value: 'break', text: 'Break' },
  { value: 'ask', text: 'Ask' },
  { value: 'tours', text: 'Tours' },
] as const;

type Tab = typeof tabs[number]['value'];

/** `#/lab`, `#/lab/ask`, `#/lab/tours`, `#/lab/tour/<id>/<step>` */
export function Lab({ rest }: { rest: string[] }) {
  const player = useMemo(() => new LivePlayer(), []);
  const state = useShown(player);
  const calm = useCalm(state);
  const [selection, setSelection] = useState<Selection>(null);
  const canBreak = info.value?.lab === true && isAdmin.value;
  const isTour = canBreak && rest[0] === 'tour';
  const tab: Tab = tabs.find((one) => one.value === rest[0])?.value ?? (canBreak ? 'break' : 'ask');
  useEffect(() => {
    picture.now = () => player.shown;
    return () => { picture.now = () => Infinity; };
  }, [player]);
  useKeys('Lab', [
    { key: 'b', text: 'Break', run: () => go('lab') },
    { key: 'a', text: 'Ask', run: () => go('lab', ['ask']) },
    { key: 't', text: 'Tours', run: () => go('lab', ['tours']) },
    ...(selection ? [{ key: 'Escape', text: 'Close the fields', run: () => setSelection(null) }] : []),
  ]);
  if (state.nodes.size === 0) return <Empty title="Waiting for the cluster"><p>Nothing has been heard of it yet.</p></Empty>;
  const withWriter = !isTour || writer.value.lanes.length > 0;
  return (
    <div class={`lab${isTour ? ' touring' : ''}`}>
      <section class="panel ring" aria-label="The cluster now">
        <LiveTitle state={state} calm={calm} />
        <SlowNote player={player} />
        <Board state={state} player={player} selected={selection} onSelect={setSelection} canBreak={canBreak && !isTour} />
      </section>
      <aside class="panel side">
        {selection && (
          <Inspector selection={selection} state={state} clock={timeOfDay} onClose={() => setSelection(null)}>
            {canBreak && 'node' in selection && <GroupChoice state={state} name={selection.node} />}
          </Inspector>
        )}
        {isTour && (
          // It goes on while somebody looks at a node: leaving it would heal everything.
          <div class="whole" hidden={selection !== null}>
            <TourCard id={rest[1] ?? ''} at={Math.max(0, Number(rest[2] ?? 1) - 1 || 0)} />
          </div>
        )}
        {!isTour && !selection && (
          <>
            <Tabs label="Lab" tabs={tabs} value={tab} onChange={(value) => go('lab', value === 'break' ? [] : [value])} />
            <div class="inside" role="tabpanel" aria-label={tabs.find((one) => one.value === tab)?.text}>
              {!canBreak && tab !== 'ask' ? <NoLab /> : tab === 'ask' ? <Ask state={state} /> : tab === 'tours' ? <TourList state={state} /> : <Break state={state} />}
            </div>
          </>
        )}
      </aside>
      <div class="below">
        {(!isTour || state.activeFaults.length > 0) && <FaultList state={state} canBreak={canBreak} />}
        {withWriter && <WriterPanel state={state} />}
        {isTour && <LogTable state={calm} onSelect={(node) => setSelection({ node })} />}
      </div>
    </div>
  );
}

/** A node lets itself be broken only when it was started for that. */
function NoLab() {
  if (info.value?.lab) return <p>Injecting faults and running tours requires the root role.</p>;
  return (
    <div class="stack">
      <h2>This cluster cannot be broken from here</h2>
      <p>That is as it should be where people rely on it. A cluster to play with starts like this:</p>
      <pre class="code">kvorum up --nodes 5 --lab</pre>
      <p class="soft">A single node takes <code>--lab</code>, too: <code>kvorum serve --lab …</code></p>
    </div>
  );
}
