import { useEffect, useRef, useState } from 'preact/hooks';
import { keyOfText, nameOf, textOf, type Key } from './bytes';

const modes = {
  prefix: { title: 'Prefix', label: 'Key prefix' },
  contains: { title: 'Contains', label: 'Part of a key' },
  jump: { title: 'Jump to', label: 'First key to show' },
};

type Mode = keyof typeof modes;

/** A search for a substring, or a jump to a key, within a folder. */
export interface Search {
  folder: Key;
  mode: Exclude<Mode, 'prefix'>;
  text: string;
}

const typingPause = 200;

/** Finds keys in a folder. A prefix with a slash in it opens the folder that it names. */
export function Filter({ prefix, folder, onPrefix, onSearch }: {
  prefix: Key; folder: Key; onPrefix: (prefix: Key) => void; onSearch: (search: Search | null) => void;
}) {
  const rest = prefix.slice(folder.length);
  const [{ mode, text }, setInput] = useState<{ mode: Mode; text: string }>({ mode: 'prefix', text: textOf(rest) ?? nameOf(rest) });
  const timer = useRef(0);
  useEffect(() => () => clearTimeout(timer.current), []);
  const change = (next: Mode, typed: string) => {
    setInput({ mode: next, text: typed });
    clearTimeout(timer.current);
    timer.current = window.setTimeout(() => {
      onPrefix(next === 'prefix' ? folder + keyOfText(typed) : folder);
      onSearch(next === 'prefix' ? null : { folder, mode: next, text: typed });
    }, typingPause);
  };
  return (
    <>
      <select class="input" aria-label="Find keys by" value={mode} onChange={(event) => change(event.currentTarget.value as Mode, text)}>
        {Object.entries(modes).map(([value, { title }]) => <option key={value} value={value}>{title}</option>)}
      </select>
      <input
        class="input" id="data-filter" type="search" placeholder={`${modes[mode].label}…`} aria-label={modes[mode].label} value={text}
        spellcheck={false} autocomplete="off" autocapitalize="off" onInput={(event) => change(mode, event.currentTarget.value)}
      />
    </>
  );
}
