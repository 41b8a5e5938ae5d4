import { useEffect } from 'preact/hooks';

/** A key that does something while its view is shown; `?` lists them all. */
export interface Key {
  /** As `KeyboardEvent.key` has it, say "ArrowLeft" or " "; with "Shift+" before it where that matters. */
  key: string;
  /** What it does, for the list; keys with the same text stand together. */
  text: string;
  run: (event: KeyboardEvent) => void;
}

interface Group {
  title: string;
  keys: Key[];
}

const groups: Group[] = [];

export function useKeys(title: string, keys: Key[]): void {
  useEffect(() => {
    const group = { title, keys };
    groups.push(group);
    return () => { groups.splice(groups.indexOf(group), 1); };
  });
}

export function allKeys(): readonly Group[] {
  return groups;
}

const names: Record<string, string> = {
  ' ': 'Space', ArrowLeft: '←', ArrowRight: '→', ArrowUp: '↑', ArrowDown: '↓', Escape: 'Esc',
};

export function keyName(key: string): string {
  return key.split(/\+(?=.)/).map((part) => names[part] ?? part).join(' + ');
}

/** Milliseconds without a keystroke after which typing has ended. */
const typingPause = 1500;
const fields = 'input:not([type=range]):not([type=checkbox]):not([type=radio]), textarea, select, [contenteditable]';

/** When text was last typed. Keystrokes that continue it are no shortcuts, even if their field has lost the focus. */
let typedAt = -Infinity;

export function startKeys(): void {
  document.addEventListener('pointerdown', () => { typedAt = -Infinity; }, { capture: true });
  document.addEventListener('keydown', (event) => {
    if (['Enter', 'Escape', 'Tab'].includes(event.key)) typedAt = -Infinity;
    if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
    const isText = event.key.length === 1 || event.key === 'Backspace' || event.key === 'Delete';
    if (isText && (event.timeStamp - typedAt < typingPause || (event.target as HTMLElement).closest(fields))) {
      typedAt = event.timeStamp;
      return;
    }
    if (isTyping(event) || (isText && event.repeat)) return;
    const name = event.shiftKey && event.key.length > 1 ? `Shift+${event.key}` : event.key;
    for (const group of [...groups].reverse()) {
      const key = group.keys.find((one) => one.key === name);
      if (!key) continue;
      event.preventDefault();
      key.run(event);
      return;
    }
    // A letter that is no shortcut begins a word.
    if (/^\p{L}$/u.test(event.key)) typedAt = event.timeStamp;
  });
}

/** Fields take all keys; a focused button takes Space and Enter, a slider its arrows; a dialog takes what it is asked. */
function isTyping(event: KeyboardEvent): boolean {
  const target = event.target as HTMLElement;
  if (target.closest(fields) || document.querySelector('dialog[open]')) return true;
  if (event.key === ' ' || event.key === 'Enter') return target.closest('button, a, summary, input, [role=button]') !== null;
  return event.key.startsWith('Arrow') && target.closest('input, [role=tablist], [data-arrows]') !== null;
}
