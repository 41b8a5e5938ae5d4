import { useMemo, useState } from 'preact/hooks';
import { count } from '../../recording/words';
import { Button } from '../../ui/parts';
import { diffLines, withoutMiddle, type DiffLine } from './diff';
import { LongText } from './LongText';
import { comparable } from './value';

const linesShown = 400;
const linesAdded = 2000;
const signs = { same: ' ', gone: '−', new: '+' } as const;
const words = { same: '', gone: 'removed: ', new: 'added: ' } as const;

/** What makes one value of another, line by line. */
export function DiffView({ before, after, label }: { before: Uint8Array; after: Uint8Array; label: string }) {
  const { lines, isOnlySpace } = useMemo(() => {
    const texts = comparable(before, after);
    const [first, second] = texts.map((text) => text.join('').replace(/\s+/g, ''));
    return { lines: withoutMiddle(diffLines(...texts)), isOnlySpace: first === second };
  }, [before, after]);
  const [shown, setShown] = useState(linesShown);
  if (!lines.some((line) => typeof line !== 'number' && line.kind !== 'same')) return <p class="faint">There are no differences.</p>;
  return (
    <div class="diff" tabIndex={0} role="region" aria-label={label}>
      {isOnlySpace && <div class="skipped">Only spaces or line ends differ.</div>}
      {lines.slice(0, shown).map((line, index) => typeof line === 'number'
        ? <div class="skipped" key={index}>{count(line)} unchanged lines</div>
        : <Line key={index} line={line} />)}
      {lines.length > shown && <Button onClick={() => setShown(shown + linesAdded)}>{count(lines.length - shown)} more lines</Button>}
    </div>
  );
}

function Line({ line }: { line: DiffLine }) {
  const [from, to] = line.mark ?? [0, 0];
  return (
    <div class={line.kind}>
      <span class="sign" aria-hidden="true">{signs[line.kind]}</span>
      <span class="unseen">{words[line.kind]}</span>
      <span class="text">
        <LongText text={line.text.slice(0, from)} />
        {to > from && <mark><LongText text={line.text.slice(from, to)} /></mark>}
        <LongText text={line.text.slice(to)} />
      </span>
    </div>
  );
}
