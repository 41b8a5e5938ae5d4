import { useEffect } from 'preact/hooks';
import { useKeys } from '../../../keys';
import { go, href } from '../../../route';
import { Button } from '../../../ui/parts';
import { say } from '../../../ui/toast';
import { Answers } from '../Ask';
import { tours } from './all';
import { doStep, held, leaveTour, openTour, restartTour, shown, type Shown } from './run';
import type { Situation } from './tour';
import './tours.css';

/** One tour, one step at a time: what it is about, a button that does it, and what has happened. */
export function TourCard({ id, at }: { id: string; at: number }) {
  useEffect(() => { void openTour(id, at); }, [id, at]);
  useEffect(() => () => { void leaveTour(); }, []);
  const view = shown.value;
  const tour = tours.find((one) => one.id === id);
  const last = tour ? tour.steps.length : 0;
  const isDone = view !== null && view.at < view.reached;
  const isBusy = view === null || view.phase === 'preparing' || view.running !== null;
  const turn = (to: number) => go('lab', ['tour', id, String(to + 1)]);
  const forward = () => {
    if (!view || isBusy) return;
    if (isDone || !view.tour.steps[view.at]) { if (view.at < last) turn(view.at + 1); } else doStep();
  };
  const back = () => { if (view && view.at > 0) turn(view.at - 1); };
  useKeys('Tour', [
    { key: 'ArrowRight', text: 'Do what the step is about, then the next step', run: forward },
    { key: 'ArrowLeft', text: 'Back a step', run: back },
    { key: 'Escape', text: 'Leave the tour; what it broke is healed', run: () => go('lab', ['tours']) },
  ]);
  if (!tour) return <p>There is no such tour. <a href={href('lab', 'tours')}>All tours</a></p>;
  if (!view) return null;
  const step = tour.steps[view.at];
  return (
    <article class="tour" aria-label={`Tour: ${tour.title}`}>
      <header>
        <a class="small" href={href('lab', 'tours')}>All tours</a>
        <span class="push" />
        <Button look="quiet" icon="undo" label="Begin again" disabled={view.phase === 'preparing'} onClick={() => { turn(0); void restartTour(); }} />
        <Button look="quiet" icon="close" label="Leave the tour (Esc)" onClick={() => go('lab', ['tours'])} />
      </header>
      <p class="small soft">{tour.title}</p>
      <ol class="plain steps" aria-label="Steps">
        {tour.steps.map((one, index) => (
          <li key={one.title} class={index < view.reached ? 'done' : ''}>
            <a href={href('lab', 'tour', id, String(index + 1))} aria-current={index === view.at ? 'step' : undefined} aria-label={`Step ${index + 1}: ${one.title}`} title={one.title} />
          </li>
        ))}
      </ol>
      <div class="page" aria-live="polite">
        {view.situation && step ? <StepView view={view} isDone={isDone} /> : view.situation ? <End id={id} /> : <Waiting view={view} />}
      </div>
      <footer>
        <Button icon="back" disabled={view.at === 0} onClick={back}>Back</Button>
        <span class="small faint">{Math.min(view.at + 1, last)} of {last}</span>
        <Button look={isDone ? 'main' : undefined} disabled={isBusy || view.at >= last || !isDone} onClick={forward}>
          {view.at === last - 1 ? 'Finish' : 'Next'}
        </Button>
      </footer>
    </article>
  );
}

function Waiting({ view }: { view: Shown }) {
  return view.phase === 'failed'
    ? <><p class="trouble" role="alert">{view.text}</p><div><Button onClick={() => void restartTour()}>Try again</Button></div></>
    : <p class="under-way">{view.text}</p>;
}

function StepView({ view, isDone }: { view: Shown; isDone: boolean }) {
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
      <h2>{step.title}</h2>
      {step.text(situation).map((text, index) => <p key={index}><Names text={text} situation={situation} /></p>)}
      <p class="look"><b>Watch</b> <Names text={step.look(situation)} situation={situation} /></p>
      {step.button && !isDone && (
        <div><Button look="main" disabled={view.running !== null && !view.isLate} onClick={doStep}>{step.button(situation)}</Button></div>
      )}
      {isRunning && <p class="under-way">{view.text || 'Waiting for the cluster…'}</p>}
      {isRunning && view.command && <Command text={view.command} />}
      {isRunning && view.isLate && <p class="late"><b>This is taking longer than expected.</b> {step.help}</p>}
      {!isRunning && view.phase === 'failed' && <p class="trouble" role="alert">{view.text}</p>}
      {isDone && <p class="result"><Names text={view.results[view.at] ?? ''} situation={situation} /></p>}
      {isDone && step.button && (
        <div><Button look="quiet" icon="undo" disabled={view.running !== null} onClick={() => void restartTour(view.at)}>Play this step again</Button></div>
      )}
      {situation.answers.length > 0 && (isRunning || view.at === view.reached - 1) && <Answers max={situation.answers.length} />}
    </>
  );
}

function Command({ text }: { text: string }) {
  const copy = () => {
    navigator.clipboard.writeText(text).then(() => say('Copied'), () => say('The browser does not let the page copy: select the text.', 'bad'));
  };
  return (
    <div class="command">
      <p>This page cannot start a process here. Run this in a terminal, and the tour goes on by itself:</p>
      <pre tabIndex={0}>{text}</pre>
      <Button onClick={copy}>Copy</Button>
    </div>
  );
}

function End({ id }: { id: string }) {
  const next = tours[(tours.findIndex((tour) => tour.id === id) + 1) % tours.length];
  return (
    <>
      <h2>That was it</h2>
      <p>All this happened on the cluster that you see, not in a film. What the tour broke is healed when you leave it.</p>
      {next && <p>Next: <a href={href('lab', 'tour', next.id, '1')}>{next.title}</a>. Or <a href={href('lab')}>break something yourself</a>.</p>}
    </>
  );
}

/** Names of nodes stand out, so that the eye finds them in the picture. */
function Names({ text, situation }: { text: string; situation: Situation }) {
  const names = [...situation.state.nodes.keys(), ...situation.cast.names].map((name) => name.replace(/[^\w-]/g, '\\$&'));
  const parts = names.length > 0 ? text.split(new RegExp(`(?<![\\w-])(${names.join('|')})(?![\\w-])`)) : [text];
  return <>{parts.map((part, index) => index % 2 === 1 ? <b key={index}>{part}</b> : part)}</>;
}
