import { useMemo, useState } from 'preact/hooks';
import { count } from '../../recording/words';
import { Button, Tabs } from '../../ui/parts';
import { size } from './bytes';
import { LongText } from './LongText';
import { blocks, hexLines, indentJson, readable, type Form, type Readable } from './value';

const names: Record<Form, string> = { list: 'List', json: 'JSON', text: 'Text', hex: 'Hex' };
/** What is shown of a large value until somebody asks for the rest. */
const charactersShown = 32_768;
const bytesShown = 4096;
const itemsShown = 200;
const itemsAdded = 1000;

export function ValueView({ value }: { value: Uint8Array }) {
  const seen = useMemo(() => readable(value), [value]);
  const [chosen, choose] = useState<Form | null>(null);
  const [asked, setAsked] = useState<{ value: Uint8Array; times: number } | null>(null);
  const times = asked?.value === value ? asked.times : 0;
  const form = chosen && seen.forms.includes(chosen) ? chosen : seen.forms[0] as Form;
  const shown = useMemo(() => render(value, seen, form, times), [value, seen, form, times]);
  return (
    <div class="value-view">
      <Tabs label="Show the value as" tabs={seen.forms.map((one) => ({ value: one, text: names[one] }))} value={form} onChange={(one) => { choose(one); setAsked(null); }} />
      <div class="value" tabIndex={0} role="region" aria-label="Value">
        {value.length === 0 ? <p class="faint">The value is empty.</p> : form === 'list' ? <List items={shown.parts} /> : (
          <pre>{shown.parts.map((part, index) => <span class="block" key={index}>{part}</span>)}</pre>
        )}
      </div>
      {shown.isCut && (
        <p class="cut-note">
          <span>{seen.list && form === 'list' ? `Showing ${count(shown.parts.length)} of ${count(seen.list.length)} items.` : `Showing the beginning of ${size(value.length)}.`}</span>
          <Button onClick={() => setAsked({ value, times: times + 1 })}>{form === 'list' ? 'Show more' : 'Show all'}</Button>
        </p>
      )}
    </div>
  );
}

/** A list grows each time that more is asked for, since all its items are laid out. Text is laid out only in sight. */
function render(value: Uint8Array, seen: Readable, form: Form, timesAsked: number): { parts: string[]; isCut: boolean } {
  if (form === 'list') {
    const [items, end] = [seen.list ?? [], itemsShown + itemsAdded * timesAsked];
    return { parts: items.slice(0, end), isCut: items.length > end };
  }
  const isWhole = timesAsked > 0;
  if (form === 'hex') {
    const end = isWhole ? value.length : Math.min(value.length, bytesShown);
    return { parts: blocks(hexLines(value, 0, end).join('\n')), isCut: end < value.length };
  }
  const text = form === 'json' ? indentJson(seen.text ?? '') : seen.text ?? '';
  return { parts: blocks(isWhole ? text : text.slice(0, charactersShown)), isCut: !isWhole && text.length > charactersShown };
}

function List({ items }: { items: string[] }) {
  if (items.length === 0) return <p class="faint">The list is empty.</p>;
  return <ol class="items">{items.map((item, index) => <li key={index}><span>{item === '' ? <i class="faint">empty</i> : <LongText text={item} />}</span></li>)}</ol>;
}
