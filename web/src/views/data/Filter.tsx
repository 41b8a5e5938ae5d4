import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Address } from './address';
import { keyOfText, nameOf, textOf, type Key } from './bytes';

const modes = {
  prefix: { title: 'Prefix', label: 'Key prefix' },
  contains: { title: 'Contains', label: 'Part of a key' },
  jump: { title: 'Jump to', label: 'First key to show' },
};

type Mode = keyof typeof modes;

const typingPause = 200;

/** Finds keys in a folder. A prefix with a slash in it opens the folder that it names. Between keystrokes, it shows the address. */
export function Filter({ address: { prefix, search }, folder, onFind }: {
  address: Address; folder: Key; onFind: (found: Pick<Address, 'prefix' | 'search'>) => void;
}) {
  const mode = search?.mode ?? 'prefix';
  const applied = search?.text ?? prefix.slice(folder.length);
  const [typed, setTyped] = useState<string | null>(null);
  const text = typed ?? textOf(applied) ?? nameOf(applied);
  const find = useRef(onFind);
  find.current = onFind;
  const apply = (next: Mode) => {
    const key = typed === null ? applied : keyOfText(typed);
    setTyped(null);
    find.current(next === 'prefix' ? { prefix: folder + key, search: null } : { prefix: folder, search: { mode: next, text: key } });
  };
  useLayoutEffect(() => setTyped(null), [folder, mode, applied]);
  useLayoutEffect(() => {
    if (typed === null) return;
    const timer = setTimeout(() => apply(mode), typingPause);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <>
      <select class="input" aria-label="Find keys by" value={mode} onChange={(event) => apply(event.currentTarget.value as Mode)}>
        {Object.entries(modes).map(([value, { title }]) => <option key={value} value={value}>{title}</option>)}
      </select>
      <input
        class="input" id="data-filter" type="search" placeholder={`${modes[mode].label}…`} aria-label={modes[mode].label} value={text}
        spellcheck={false} autocomplete="off" autocapitalize="off" onInput={(event) => setTyped(event.currentTarget.value)}
      />
    </>
  );
}
