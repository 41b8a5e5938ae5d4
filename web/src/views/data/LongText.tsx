import { useState } from 'preact/hooks';
import { count } from '../../recording/words';
import { isLow } from './value';

/** Characters shown at each end at first. */
const endLength = 200;

/** Text whose middle is left out when it is long: a browser needs seconds to lay out a megabyte. Each click shows more. */
export function LongText({ text }: { text: string }) {
  const [grown, grow] = useState({ text, length: endLength });
  const length = grown.text === text ? grown.length : endLength;
  if (text.length <= 3 * length) return <>{text}</>;
  const boundary = (at: number) => isLow(text.charCodeAt(at)) ? at - 1 : at;
  const [from, to] = [boundary(length), boundary(text.length - length)];
  return (
    <>
      {text.slice(0, from)}
      <button type="button" class="omitted" onClick={() => grow({ text, length: length * 8 })}>{count(to - from)} more characters</button>
      {text.slice(to)}
    </>
  );
}
