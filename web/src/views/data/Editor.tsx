import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { Button, Field } from '../../ui/parts';
import { say } from '../../ui/toast';
import { fromHex, keyOf, keyOfText, nameOf, size, textOf, type Key } from './bytes';
import { Conflict } from './Conflict';
import { bytesOfWriting, turned, writingOf, type Writing } from './edit';
import { write, type Entry, type Found } from './store';
import { troubleOf, type Trouble } from './trouble';
import { TroubleNote } from './TroubleNote';
import { indentJson, jsonMistake, readable } from './value';

export const valueBytesMax = 1_572_864;
export const keyBytesMax = 65_535;
/** Above this a text field is no pleasure; a file is offered instead. */
const comfortable = 262_144;

interface Draft {
  /** With which it was begun. */
  entry: Entry;
  base: Found | null;
  writing: Writing;
}

/** What was begun and not saved, for whoever comes back to it while the page is open. */
const drafts = new Map<Key, Draft>();
const draftsMax = 20;

export function hasDraft(key: Key): boolean {
  return drafts.has(key);
}

export interface EditorProps {
  /** The key as it is now, whatever became of it since editing began. Null makes a new key. */
  found: Found | null;
  /** The key; a new one begins with it. */
  prefix: Key;
  onSaved: (key: Key) => void;
  onCancel: () => void;
}

export function Editor({ found, prefix, onSaved, onCancel }: EditorProps) {
  const draft = found && drafts.get(prefix);
  const [entry] = useState(draft?.entry ?? found?.entry ?? null);
  /** What the person has seen, and writes over. */
  const [base, setBase] = useState(draft?.base ?? found);
  const [writing, setWriting] = useState<Writing>(() => draft?.writing ?? writingOf(entry?.value ?? new Uint8Array()));
  const [file, setFile] = useState<{ name: string; bytes: Uint8Array<ArrayBuffer> } | null>(null);
  const [name, setName] = useState(() => ({ text: textOf(prefix) ?? '', isHex: false }));
  const [isBusy, setBusy] = useState(false);
  const [trouble, setTrouble] = useState<Trouble | null>(null);
  const [conflict, setConflict] = useState<{ theirs: Found; mine: Uint8Array<ArrayBuffer> } | null>(null);
  const isSafe = useRef(false);
  useKeptDraft(entry, base, writing, isSafe);

  const key = entry?.key ?? keyOfName(name);
  const value = useMemo(() => file?.bytes ?? bytesOfWriting(writing), [file, writing]);
  const wasJson = useMemo(() => entry !== null && readable(entry.value).forms.includes('json'), [entry]);
  const wrongKey = key === null ? 'Expected pairs of hexadecimal digits.' : key.length > keyBytesMax ? `A key can be at most ${keyBytesMax} bytes; this one has ${key.length}.` : '';
  const wrongValue = value === null ? 'Expected pairs of hexadecimal digits.'
    : value.length > valueBytesMax ? `A value can be at most 1.5 MiB; this one is ${size(value.length)}.` : '';

  const finish = (key: Key, text: string) => {
    isSafe.current = true;
    drafts.delete(key);
    say(text, 'good');
    onSaved(key);
  };
  const save = async (over = base?.entry ?? null) => {
    if (!key || !value || wrongKey || wrongValue) return;
    setBusy(true);
    setTrouble(null);
    try {
      const written = await write(key, value, over?.modRevision ?? 0, over?.lease);
      if (written.is === 'written') finish(key, `${nameOf(key, 40)} was saved`);
      else setConflict({ theirs: written.theirs, mine: value });
    } catch (error) {
      setTrouble(troubleOf(error, true));
    } finally {
      setBusy(false);
    }
  };

  if (conflict && key) {
    return (
      <Conflict
        {...conflict} wasNew={!base?.entry} isBusy={isBusy}
        onOver={() => { setConflict(null); setBase(conflict.theirs); void save(conflict.theirs.entry); }}
        onTake={() => { isSafe.current = true; drafts.delete(key); onSaved(key); }}
        onEdit={() => { setConflict(null); setBase(conflict.theirs); }}
      />
    );
  }
  return (
    <form class="editor stack" onSubmit={(event) => { event.preventDefault(); void save(); }}>
      {found && base && <Meanwhile found={found} base={base} />}
      {!entry && <KeyField name={name} onName={setName} wrong={wrongKey} />}
      {file
        ? <FileNote name={file.name} bytes={file.bytes} wrong={wrongValue} onDrop={() => setFile(null)} />
        : <ValueField writing={writing} onWriting={setWriting} wrong={wrongValue} wasJson={wasJson} hasFocus={entry !== null} />}
      {trouble && <TroubleNote trouble={trouble} />}
      <footer class="row">
        <Button look="main" type="submit" disabled={isBusy || !key || wrongKey !== '' || wrongValue !== ''}>{entry ? 'Save' : 'Create'}</Button>
        <Button onClick={() => { isSafe.current = true; if (entry) drafts.delete(entry.key); onCancel(); }}>Cancel</Button>
        <span class="push" />
        <FileButton onFile={(name, bytes) => setFile({ name, bytes })} />
      </footer>
    </form>
  );
}

function Meanwhile({ found, base }: { found: Found; base: Found }) {
  if (found.revision <= base.revision || found.entry?.modRevision === base.entry?.modRevision) return null;
  return <p class="small" role="status">{found.entry ? 'It has changed since you opened it.' : 'It was deleted since you opened it.'}</p>;
}

/** Going to another key does not lose what was typed. */
function useKeptDraft(entry: Entry | null, base: Found | null, writing: Writing, isSafe: { current: boolean }): void {
  const now = useRef({ base, writing });
  now.current = { base, writing };
  const first = useRef(writing.text);
  useEffect(() => () => {
    if (!entry || isSafe.current || (now.current.writing.text === first.current && !drafts.has(entry.key))) return;
    drafts.set(entry.key, { entry, ...now.current });
    if (drafts.size > draftsMax) drafts.delete(drafts.keys().next().value as Key);
  }, []);
}

interface Name {
  text: string;
  isHex: boolean;
}

function keyOfName(name: Name): Key | null {
  if (!name.isHex) return keyOfText(name.text);
  const bytes = fromHex(name.text);
  return bytes && keyOf(bytes);
}

function KeyField({ name, onName, wrong }: { name: Name; onName: (name: Name) => void; wrong: string }) {
  return (
    <div class="key-field">
      <Field label="Key" wrong={wrong} hint="Any text; slashes create folders.">
        {(field) => (
          <input
            {...field} value={name.text} spellcheck={false} autocomplete="off" autocapitalize="off" autofocus
            onInput={(event) => onName({ ...name, text: event.currentTarget.value })}
          />
        )}
      </Field>
      <label class="small soft"><input type="checkbox" checked={name.isHex} onChange={(event) => onName({ ...name, isHex: event.currentTarget.checked })} /> in hexadecimal</label>
    </div>
  );
}

function ValueField({ writing, onWriting, wrong, wasJson, hasFocus }: {
  writing: Writing; onWriting: (writing: Writing) => void; wrong: string; wasJson: boolean; hasFocus: boolean;
}) {
  const [isTooLong, setTooLong] = useState(writing.text.length > comfortable);
  const field = useRef<HTMLTextAreaElement>(null);
  useEffect(() => { if (hasFocus) field.current?.focus(); }, []);
  if (isTooLong) {
    return (
      <div class="trouble calm">
        <p>This value is large. Download it, edit it in another program, and load the file here.</p>
        <div class="row"><Button onClick={() => setTooLong(false)}>Edit it here anyway</Button></div>
      </div>
    );
  }
  const mistake = wasJson && !writing.isHex ? jsonMistake(writing.text) : null;
  const turn = () => {
    const other = turned(writing);
    if (other) onWriting(other);
    else say(writing.isHex ? 'These bytes are not valid text.' : 'This value cannot be converted.', 'bad');
  };
  return (
    <div class="value-field">
      <Field label={writing.isHex ? 'Value, in hexadecimal' : 'Value'} wrong={wrong} hint={mistake && `This is no longer valid JSON: ${mistake}`}>
        {(attributes) => (
          <textarea
            {...attributes} ref={field} rows={14} value={writing.text} spellcheck={false} autocomplete="off" autocapitalize="off"
            onInput={(event) => onWriting({ ...writing, text: event.currentTarget.value })}
          />
        )}
      </Field>
      <div class="row">
        {wasJson && !writing.isHex && !mistake && (
          <Button look="quiet" onClick={() => onWriting({ ...writing, text: indentJson(writing.text) })}>Indent</Button>
        )}
        <Button look="quiet" onClick={turn}>{writing.isHex ? 'As text' : 'As hexadecimal'}</Button>
      </div>
    </div>
  );
}

function FileNote({ name, bytes, wrong, onDrop }: { name: string; bytes: Uint8Array; wrong: string; onDrop: () => void }) {
  return (
    <div class="trouble calm">
      <p>The value will be the contents of <strong>{name}</strong>: {size(bytes.length)}.</p>
      {wrong && <p class="wrong" role="alert">{wrong}</p>}
      <div class="row"><Button onClick={onDrop}>Type it instead</Button></div>
    </div>
  );
}

function FileButton({ onFile }: { onFile: (name: string, bytes: Uint8Array<ArrayBuffer>) => void }) {
  const input = useRef<HTMLInputElement>(null);
  const take = async (file: File | undefined) => {
    if (!file) return;
    // A film has no business in memory only to be told that it is too large.
    if (file.size > valueBytesMax) say(`${file.name} is ${size(file.size)}; a value can be at most 1.5 MiB.`, 'bad');
    else onFile(file.name, new Uint8Array(await file.arrayBuffer()));
  };
  return (
    <>
      <input ref={input} type="file" hidden onChange={(event) => { void take(event.currentTarget.files?.[0]); event.currentTarget.value = ''; }} />
      <Button look="quiet" icon="open" onClick={() => input.current?.click()}>From a file</Button>
    </>
  );
}
