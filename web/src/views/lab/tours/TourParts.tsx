import type { ComponentChildren } from 'preact';
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { useKeys } from '../../../keys';
import { Button } from '../../../ui/parts';
import { Terms } from '../../../ui/Terms';
import { finished, guesses } from './progress';
import type { Result, Situation, Step, Tour } from './tour';
import './tours.css';

// What a live tour and a recorded one have in common.

export interface FrameProps {
  tour: Tour;
  /** From 0; one past the last step is the summary. */
  at: number;
  /** How many steps are complete. */
  reached: number;
  linkTo: (step: number) => string;
  exitLink: string;
  /** The details of a node or message cover it, and Esc closes those. */
  isHidden: boolean;
  /** Runs the step that is shown; missing while that is not possible. */
  onAct?: () => void;
  onRestart?: () => void;
  subtitle?: ComponentChildren;
  children: ComponentChildren;
}

export function TourFrame({ tour, at, reached, linkTo, exitLink, isHidden, onAct, onRestart, subtitle, children }: FrameProps) {
  const last = tour.steps.length;
  const isDone = at < reached;
  const turn = (to: number) => { if (to >= 0 && to <= last) location.hash = linkTo(to); };
  const leave = () => { location.hash = exitLink; };
  useKeys('Tour', [
    { key: 'ArrowRight', text: 'Run the step, or go to the next one', run: () => isDone ? turn(at + 1) : onAct?.() },
    { key: 'ArrowLeft', text: 'Previous step', run: () => turn(at - 1) },
    ...isHidden ? [] : [{ key: 'Escape', text: 'Leave the tour', run: leave }],
  ]);
  useEffect(() => () => { guesses.value = {}; }, [tour]);
  const page = useStartOfStep(at);
  return (
    <article class="tour" aria-label={`Tour: ${tour.title}`}>
      <header>
        <a class="small" href={exitLink}>All tours</a>
        <span class="push" />
        <Button look="quiet" icon="undo" label="Restart the tour" disabled={!onRestart} onClick={() => { guesses.value = {}; turn(0); onRestart?.(); }} />
        <Button look="quiet" icon="close" label="Leave the tour (Esc)" onClick={leave} />
      </header>
      <div class="subtitle"><p class="small soft">{tour.title}</p>{subtitle}</div>
      <ol class="plain steps" aria-label="Steps">
        {tour.steps.map((one, index) => (
          <li key={one.title} class={index < reached ? 'done' : ''}>
            <a href={linkTo(index)} aria-current={index === at ? 'step' : undefined} aria-label={`Step ${index + 1}: ${one.title}`} title={one.title} />
          </li>
        ))}
      </ol>
      <div ref={page} class="page" aria-live="polite" tabIndex={0} role="group" aria-label="Step">{children}</div>
      <footer>
        <Button icon="back" disabled={at === 0} onClick={() => turn(at - 1)}>Back</Button>
        <span class="small faint">{at < last ? `${at + 1} of ${last}` : 'Summary'}</span>
        {at < last
          ? <Button look={isDone ? 'main' : undefined} disabled={!isDone} onClick={() => turn(at + 1)}>{at === last - 1 ? 'Finish' : 'Next'}</Button>
          : <Button key="close" onClick={leave}>Close</Button>}
      </footer>
    </article>
  );
}

/** A new step is read from its heading, which the last step's scroll position can leave under the sticky ring. */
function useStartOfStep(at: number) {
  const page = useRef<HTMLDivElement>(null);
  const shown = useRef(at);
  useLayoutEffect(() => {
    if (shown.current === at) return;
    shown.current = at;
    page.current?.scrollTo(0, 0);
    page.current?.previousElementSibling?.scrollIntoView({ block: 'nearest' });
  }, [at]);
  return page;
}

export function StepText({ step, at, situation, result, onAct, onReplay }: {
  step: Step; at: number; situation: Situation; result?: Result; onAct?: () => void; onReplay?: () => void;
}) {
  const names = [...situation.state.nodes.keys(), ...situation.cast.names];
  const guess = guesses.value[at];
  const choice = (value: boolean) => (
    <Button pressed={guess === value} disabled={!onAct} onClick={() => { guesses.value = { ...guesses.value, [at]: value }; }}>{value ? 'Yes' : 'No'}</Button>
  );
  return (
    <>
      <h2>{step.title}</h2>
      {step.text(situation).map((text) => <p key={text}><Terms text={text} names={names} /></p>)}
      {!result && <p class="look"><b>Watch</b> <Terms text={step.look(situation)} names={names} /></p>}
      {step.predict && (
        <div class="predict" role="group" aria-label="Prediction">
          <p><Terms text={step.predict.question(situation)} names={names} /></p>
          {result
            ? <p class="outcome"><b>{result.isYes ? 'Yes' : 'No'}.</b>{guess !== undefined && (guess === result.isYes ? ' You predicted that.' : ' You predicted otherwise.')}</p>
            : <div class="row">{choice(true)}{choice(false)}</div>}
        </div>
      )}
      {step.button && !result && <div><Button look="main" disabled={!onAct} onClick={onAct}>{step.button(situation)}</Button></div>}
      {result && <p class={`result${result.showsBug ? ' trouble' : ''}`}><Terms text={result.text} names={names} /></p>}
      {result && step.button && <div><Button look="quiet" icon="undo" disabled={!onReplay} onClick={onReplay}>Play this step again</Button></div>}
    </>
  );
}

export function Summary({ tour, results, children }: { tour: Tour; results: readonly Result[]; children: ComponentChildren }) {
  useEffect(() => { finished.value = [...new Set([...finished.peek(), tour.id])]; }, [tour]);
  const made = Object.entries(guesses.value);
  const right = made.filter(([at, guess]) => results[Number(at)]?.isYes === guess).length;
  return (
    <>
      <h2>Summary</h2>
      <ul class="lessons">{tour.lessons.map((text) => <li key={text}><Terms text={text} /></li>)}</ul>
      {made.length > 0 && <p class="look">Correct predictions: {right} of {made.length}.</p>}
      {children}
    </>
  );
}
