import type { Answer } from '../../lab/requests';
import type { OperationEvent, RecordedEvent } from '../../recording/format';
import type { Recording } from '../../recording/recording';
import { bugTours, tours } from '../lab/tours/all';
import { castOf, isSuccess, isTelling, type Cast, type Situation, type Step, type Tour } from '../lab/tours/tour';

// A recorded tour is an ordinary recording. Its `phase` events mark the start of each step and the end of the last, and
// its `operation` events carry the responses.

/** One recording of a tour. */
export interface Take {
  /** In routes and file names. */
  id: string;
  tour: Tour;
  hasBug: boolean;
}

export const takes: readonly Take[] = [...tours, ...bugTours].flatMap((tour) => [
  { id: tour.id, tour, hasBug: false },
  ...(tour.bug ? [{ id: `${tour.id}-unsafe`, tour, hasBug: true }] : []),
]);

export function fileOf(take: Take): string {
  return `tour-${take.id}.jsonl.gz`;
}

export interface ResponseEvent extends OperationEvent {
  client: 'client' | 'writer';
  response: Answer;
}

export interface Scene {
  step: Step;
  from: number;
  to: number;
  start: Situation;
  /** The moment that the step's result describes. */
  end: Situation;
}

export function responsesIn(events: readonly RecordedEvent[], client: ResponseEvent['client']): Answer[] {
  return events.flatMap((event) => event.k === 'operation' && event.client === client ? [(event as ResponseEvent).response] : []);
}

/** What a step that began at `from` has seen by `to`. */
export function situationAt(recording: Recording, cast: Cast, hasBug: boolean, from: number, to: number): Situation {
  const events = recording.between(from, to);
  const writes = responsesIn(recording.between(-1, to), 'writer').filter(isSuccess);
  const ends = writes.map((write) => write.sent + write.ms);
  return {
    cast, hasBug, state: recording.stateAt(to), before: recording.stateAt(from), events: events.filter(isTelling),
    answers: responsesIn(events, 'client').filter((answer) => answer.sent > from),
    written: ends.filter((end) => end > from).length,
    gap: Math.max(0, ...ends.map((end, index) => end - (ends[index - 1] ?? end))),
    acknowledged: Number(writes.findLast((write) => write.sent + write.ms <= from)?.request.value ?? 0),
  };
}

/** Throws unless the recording shows what each step claims. */
export function scenesOf({ tour, hasBug }: Take, recording: Recording): Scene[] {
  const marks = [...recording].filter((event) => event.k === 'phase').map((event) => event.t);
  const cast = castOf(recording.stateAt(marks[0] ?? 0), '', true);
  if (!cast || marks.length !== tour.steps.length + 1) throw new Error(`Expected ${tour.steps.length} steps, found ${Math.max(0, marks.length - 1)}.`);
  return tour.steps.map((step, index) => {
    const [from, to] = [marks[index] as number, marks[index + 1] as number];
    const end = situationAt(recording, cast, hasBug, from, to);
    if (!step.until(end)) throw new Error(`It does not show the step “${step.title}”.`);
    return { step, from, to, start: situationAt(recording, cast, hasBug, from, from), end };
  });
}
