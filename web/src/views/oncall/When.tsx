import { duration } from '../../recording/words';
import { writtenWords } from '../data/history';

/** "4 s", "2 h 5 min", "3 days" */
export function span(seconds: number): string {
  return seconds < 10 ? `${Math.max(0, seconds)} s` : seconds < 172_800 ? duration(seconds * 1000) : `${Math.floor(seconds / 86_400)} days`;
}

export const age = (time: string, now: string) => span(Math.floor((Date.parse(now) - Date.parse(time)) / 1000));

export const clock = (time: string, exact = true) => writtenWords({ revision: 0, time, exact }, Date.now());

/** A moment and its age. `now` is by the node's clock, so the browser's may be wrong. */
export function When({ time, exact = true, now }: { time: string; exact?: boolean; now: string }) {
  return <time dateTime={time} title={time}>{clock(time, exact)} <span class="soft">({!exact && 'over '}{age(time, now)} ago)</span></time>;
}
