import { useEffect, useMemo, useState } from 'preact/hooks';
import { isAdmin } from '../../auth/session';
import { useKeys } from '../../keys';
import { info, recent } from '../../live';
import { timeOfDay } from '../../recording/words';
import { go, href } from '../../route';
import { Button, Empty, Tabs } from '../../ui/parts';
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
import { tours } from './tours/all';
import { held, picture, pictureLimit, release, shown } from './tours/run';
import { TourCard } from './tours/TourCard';
import { TourList } from './tours/TourList';
import { WriterPanel } from './WriterPanel';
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
  const live = useShown(player);
  const moment = held.value;
  const state = moment?.state ?? live;
  const calmLive = useCalm(live);
  const calm = moment?.state ?? calmLive;
  const step = shown.value?.tour.steps[shown.value.at];
  player.limit = pictureLimit.value;
  player.slowsPreVotes = step?.slowsPreVotes ?? false;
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
  ]);
  if (state.nodes.size === 0) return <Empty title="Waiting for the cluster"><p>No node has reported yet.</p></Empty>;
  return (
    <div class={`lab${isTour ? ' touring' : ''}`}>
      <section class="panel ring" aria-label="The cluster now">
        <LiveTitle state={state} calm={calm} />
        {moment
          ? <p class="stage-held">Paused at {timeOfDay(moment.state.t)} <Button icon="play" onClick={release}>Resume</Button></p>
          : <SlowNote player={player} />}
        <Board state={state} player={player} selected={selection} onSelect={setSelection} canBreak={canBreak && !isTour} />
      </section>
      <aside class="panel side">
        {selection && (
          <Inspector selection={selection} state={state} isPast={moment !== null} clock={timeOfDay} onClose={() => setSelection(null)}>
            {canBreak && !moment && 'node' in selection && <GroupChoice state={state} name={selection.node} />}
          </Inspector>
        )}
        {isTour && (
          // It goes on while somebody looks at a node: leaving it would heal everything.
          <div class="whole" hidden={selection !== null}>
            <TourCard id={rest[1] ?? ''} at={Math.max(0, Number(rest[2] ?? 1) - 1 || 0)} isHidden={selection !== null} />
          </div>
        )}
        {!isTour && (
          // Hidden, not removed, so that its forms keep what was typed.
          <div class="whole forms" hidden={selection !== null}>
            <Tabs label="Lab" tabs={tabs} value={tab} onChange={(value) => go('lab', value === 'break' ? [] : [value])} />
            <div class="inside" role="tabpanel" aria-label={tabs.find((one) => one.value === tab)?.text}>
              {!canBreak && tab !== 'ask' ? <NoLab /> : tab === 'ask' ? <Ask state={state} /> : tab === 'tours' ? <LiveTours voters={state.members.filter((member) => member.kind === 'voter').length || undefined} /> : <Break state={state} />}
            </div>
          </div>
        )}
      </aside>
      <div class="below">
        {isTour && step?.showsWriter && <WriterPanel state={live} />}
        {isTour && (
          <LogTable state={calm} recording={recent} before={moment?.before} focus={moment ? step?.focus?.(moment) : undefined} onSelect={(node) => setSelection({ node })} />
        )}
        <FaultList state={live} canBreak={canBreak} />
        {!isTour && <WriterPanel state={live} />}
      </div>
    </div>
  );
}

function LiveTours({ voters }: { voters?: number }) {
  return (
    <div class="stack">
      <p class="soft">Each tour injects real faults into this cluster and heals them when you leave. <a href={href('learn')}>Learn</a> has recordings and known bugs.</p>
      <TourList tours={tours} voters={voters} linkTo={(tour) => href('lab', 'tour', tour.id, '1')} />
    </div>
  );
}

/** A node lets itself be broken only when it was started for that. */
function NoLab() {
  if (info.value?.lab) return <p>Injecting faults and running tours requires the root role. <a href={href('learn')}>Play the recorded tours</a>.</p>;
  return (
    <div class="stack">
      <h2>Fault injection is disabled</h2>
      <p>You can <a href={href('learn')}>play the recorded tours</a> here. To inject faults, start a test cluster:</p>
      <pre class="code">kvorum up --nodes 5 --lab</pre>
      <p class="soft">A single node also accepts <code>--lab</code>: <code>kvorum serve --lab …</code></p>
    </div>
  );
}
