import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { Button } from './parts';

interface Toast {
  id: number;
  text: ComponentChildren;
  tone: '' | 'good' | 'bad';
}

const toasts = signal<Toast[]>([]);
const toastsMax = 4;
let last = 0;

/** Says something at the edge of the page for a while; what went wrong stays longer. */
export function say(text: ComponentChildren, tone: Toast['tone'] = ''): void {
  const id = ++last;
  toasts.value = [...toasts.value, { id, text, tone }].slice(-toastsMax);
  setTimeout(() => drop(id), tone === 'bad' ? 12_000 : 5000);
}

/** For `catch`: says what an error says. */
export function sayError(error: unknown): void {
  say(error instanceof Error ? error.message : String(error), 'bad');
}

function drop(id: number): void {
  toasts.value = toasts.value.filter((one) => one.id !== id);
}

/** A page without TLS has no clipboard, except on localhost. */
export function CopyButton({ text, label }: { text: string; label?: string }) {
  const copy = async () => navigator.clipboard.writeText(text);
  const onClick = () => void copy().then(() => say('Copied'), () => say('The browser blocked copying. Select the text instead.', 'bad'));
  return <Button label={label} onClick={onClick}>Copy</Button>;
}

export function Toasts() {
  return (
    <div class="toasts" role="status" aria-live="polite">
      {toasts.value.map((one) => (
        <div class={`toast ${one.tone}`} key={one.id}>
          <span>{one.text}</span>
          <Button look="quiet" icon="close" label="Close" onClick={() => drop(one.id)} />
        </div>
      ))}
    </div>
  );
}
