import { useEffect, useLayoutEffect, useMemo, useReducer, useState } from 'preact/hooks';
import { simulatedTime } from '../../recording/words';
import { go, href } from '../../route';
import { Button } from '../../ui/parts';
import { Inspector } from '../cluster/Inspector';
import { LogTable } from '../cluster/LogTable';
import type { Selection } from '../cluster/Stage';
import { StageTitle } from '../cluster/StageNotes';
import { AnswerList } from '../lab/Ask';
import type { Situation } from '../lab/tours/tour';
import { Board } from '../lab/Board';
import { served } from '../lab/served';
import { resultOf } from '../lab/tours/tour';
import { StepText, Summary, TourFrame } from '../lab/tours/TourParts';
import type { Loaded } from './load';
import { ScenePlayer } from './player';
import { takes, type Scene, type Take } from './scenes';
import { WriteStrip } from './WriteStrip';
import '../lab/lab.css';

const refresh = 50;

/** Plays a tour from its recording. The picture rests at the start of a step, and then at the moment that its result describes. */
export function RecordedTour({ loaded: { take, recording, scenes }, at }: { loaded: Loaded; at: number }) {
  const player = useMemo(() => new ScenePlayer(recording), [recording]);
  const [played, setPlayed] = useState(0);
  const [selection, setSelection] = useState<Selection>(null);
  const [, update] = useReducer((count: number) => count + 1, 0);
  const scene = scenes[Math.min(at, scenes.length - 1)] as Scene;
  const reached = Math.max(played, at);
  const isSummary = at === scenes.length;
  const isDone = isSummary || at < reached;
  const play = () => {
    setPlayed(at);
    player.play(scene);
    update(0);
  };
  const finish = () => {
    player.hold(scene.to);
    setPlayed(at + 1);
  };
  useLayoutEffect(() => {
    player.hold(isDone ? scene.to : scene.from);
    setPlayed(reached);
    if (!isDone && !scene.step.button) play();
    update(0);
  }, [at, isDone]);
  const { isPlaying } = player;
  useEffect(() => {
    if (!isPlaying) return;
    const timer = setInterval(() => player.isPlaying ? update(0) : finish(), refresh);
    return () => clearInterval(timer);
  }, [isPlaying, at]);
  // The last frame can be drawn before the timer sees it.
  useEffect(() => { if (!isPlaying && !isDone && player.shown >= scene.to && scene.to > scene.from) finish(); });

  const state = recording.stateAt(player.shown);
  const onAct = isPlaying ? undefined : play;
  const violation = state.violations[0];
  return (
    <div class="lab touring">
      <section class="panel ring" aria-label="The simulated cluster">
        <StageTitle state={state} />
        <p class="stage-held recorded">
          Recording · {simulatedTime(player.shown)}{isPlaying && player.pace < 1 && ` · ${Math.round(1 / player.pace)} times slower`}
        </p>
        <Board state={state} player={player} selected={selection} onSelect={setSelection} canBreak={false} />
      </section>
      <aside class="panel side">
        {selection && <Inspector selection={selection} state={state} isPast clock={simulatedTime} onClose={() => setSelection(null)} />}
        <div class="whole" hidden={selection !== null}>
          <TourFrame
            tour={take.tour} at={at} reached={reached} linkTo={(step) => href('learn', take.id, String(step + 1))} exitLink={href('learn')} isHidden={selection !== null}
            onAct={isSummary ? undefined : onAct ?? finish} onRestart={() => { go('learn', [take.id, '1'], true); setPlayed(0); }} subtitle={<Safeguard take={take} at={at} />}
          >
            {isSummary ? <Summary tour={take.tour} results={scenes.map(({ step, end }) => resultOf(step, end))}><Onward take={take} /></Summary> : (
              <>
                <StepText
                  step={scene.step} at={at} situation={isDone ? scene.end : scene.start} onAct={onAct} onReplay={() => { setPlayed(at); setTimeout(play); }}
                  result={isDone ? resultOf(scene.step, scene.end) : undefined}
                />
                {isPlaying && <div class="row"><p class="under-way">Playing…</p><Button look="quiet" onClick={finish}>Skip</Button></div>}
                {isDone && <AnswerList clock={simulatedTime} answers={responsesOf(scene.end)} />}
              </>
            )}
          </TourFrame>
        </div>
      </aside>
      <div class="below">
        {scene.step.showsWriter && <WriteStrip recording={recording} from={scenes[0]?.from ?? 0} to={scenes.at(-1)?.to ?? 0} now={player.shown} />}
        <LogTable
          state={state} recording={recording} before={scene.start.state} focus={isDone ? scene.step.focus?.(scene.end) : undefined}
          onSelect={(node) => setSelection({ node })}
        />
        <section class="panel" aria-label="Faults">
          <p><b>Faults:</b> {state.activeFaults.map((fault) => fault.text).join('; ') || 'none'}</p>
          {violation && <p class="wrong"><b>Invariant {violation.invariant} violated:</b> {violation.text}</p>}
        </section>
      </div>
    </div>
  );
}

/** Switches between the two recordings of a bug, at the same step. */
function Safeguard({ take, at }: { take: Take; at: number }) {
  if (!take.tour.bug) return null;
  return (
    <>
      <nav class="safeguard" aria-label="Safeguard">
        {takes.filter((one) => one.tour === take.tour).map((one) => (
          <a key={one.id} href={href('learn', one.id, String(at + 1))} class={one.hasBug ? 'unsafe' : ''} aria-current={one === take || undefined}>
            {one.hasBug ? 'Without safeguard' : 'With safeguard'}
          </a>
        ))}
      </nav>
      <p class="small soft">{take.hasBug ? 'Removed' : 'Safeguard'}: {take.tour.bug.safeguard}</p>
    </>
  );
}

function Onward({ take }: { take: Take }) {
  const next = takes[takes.indexOf(take) + 1];
  if (!next) return null;
  return <p>Next: <a href={href('learn', next.id, '1')}>{next.hasBug ? 'the same faults without the safeguard' : next.tour.title}</a>.</p>;
}

/** How a request was served is inferred from Raft's rules, which a seeded bug breaks. */
function responsesOf({ answers, state, hasBug }: Situation) {
  return answers.map((answer) => ({ answer, words: { ...served(answer, state), ...(hasBug && { how: '' }) } }));
}
