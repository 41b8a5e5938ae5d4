import { useEffect } from 'preact/hooks';
import { href } from '../../../route';
import { Button } from '../../../ui/parts';
import { CopyButton } from '../../../ui/toast';
import { Answers } from '../Ask';
import { tours } from './all';
import { doStep, held, leaveTour, openTour, restartTour, shown, type Shown } from './run';
import { StepText, Summary, TourFrame } from './TourParts';

/** A tour on the real cluster, one step at a time. */
export function TourCard({ id, at, isHidden }: { id: string; at: number; isHidden: boolean }) {
  useEffect(() => { void openTour(id, at); }, [id, at]);
  useEffect(() => () => { void leaveTour(); }, []);
  const view = shown.value;
  if (!tours.some((one) => one.id === id)) return <p>There is no such tour. <a href={href('lab', 'tours')}>All tours</a></p>;
  if (!view) return null;
  const isPreparing = view.phase === 'preparing';
  const onAct = !isPreparing && (view.running === null || view.isLate) ? doStep : undefined;
  return (
    <TourFrame
      tour={view.tour} at={view.at} reached={view.reached} linkTo={(step) => href('lab', 'tour', id, String(step + 1))}
      exitLink={href('lab', 'tours')} isHidden={isHidden} onAct={onAct} onRestart={isPreparing ? undefined : () => void restartTour()}
    >
      {!view.situation ? <Waiting view={view} /> : view.at < view.tour.steps.length ? <StepView view={view} onAct={onAct} /> : <End view={view} />}
    </TourFrame>
  );
}

function Waiting({ view }: { view: Shown }) {
  return view.phase === 'failed'
    ? (
      <>
        <p class="trouble" role="alert">{view.text}</p>
        <div class="row"><Button onClick={() => void restartTour()}>Try again</Button><a href={href('learn', view.tour.id, '1')}>Play the recording</a></div>
      </>
    )
    : <p class="under-way">{view.text}</p>;
}

function StepView({ view, onAct }: { view: Shown; onAct?: () => void }) {
  const step = view.tour.steps[view.at];
  const situation = held.value ?? view.situation;
  if (!step || !situation) return null;
  if (view.phase === 'interrupted') {
    return (
      <>
        <h2>{step.title}</h2>
        <p class="late" role="alert">{view.text}</p>
        <div><Button look="main" onClick={() => void restartTour(view.at)}>Replay the tour up to this step</Button></div>
      </>
    );
  }
  const isRunning = view.running === view.at;
  return (
    <>
      <StepText
        step={step} at={view.at} situation={situation} result={view.results[view.at]} onAct={onAct}
        onReplay={view.running === null ? () => void restartTour(view.at) : undefined}
      />
      {isRunning && <p class="under-way">{view.text || 'Waiting for the cluster…'}</p>}
      {isRunning && view.command && <Command text={view.command} />}
      {isRunning && view.isLate && <p class="late"><b>This is taking longer than expected.</b> {step.help}</p>}
      {!isRunning && view.phase === 'failed' && <p class="trouble" role="alert">{view.text}</p>}
      {situation.answers.length > 0 && (isRunning || view.at === view.reached - 1) && <Answers max={situation.answers.length} />}
    </>
  );
}

function Command({ text }: { text: string }) {
  return (
    <div class="command">
      <p>This page cannot start a process here. Run this in a terminal, and the tour will continue:</p>
      <pre tabIndex={0}>{text}</pre>
      <CopyButton text={text} />
    </div>
  );
}

function End({ view }: { view: Shown }) {
  const next = tours[tours.indexOf(view.tour) + 1];
  return (
    <Summary tour={view.tour} results={view.results}>
      <p>
        Next: {next ? <a href={href('lab', 'tour', next.id, '1')}>{next.title}</a> : <a href={href('learn')}>known bugs</a>},
        or <a href={href('lab')}>inject your own faults</a>.
      </p>
    </Summary>
  );
}
