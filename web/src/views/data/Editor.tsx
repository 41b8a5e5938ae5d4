import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useAction } from '../../ui/action';
import { Button, Field } from '../../ui/parts';
import { say } from '../../ui/toast';
import { confirmedDiscard, createDrafts, useUnsaved } from '../../ui/unsaved';
import { nameOf, size, type Key } from './bytes';
import { Conflict } from './Conflict';
import { bytesOfWriting, keyOfName, nameOfKey, turned, writingOf, type Writing } from './edit';
import { KeyField } from './KeyField';
import { isEqual, write, type Entry, type Found } from './store';
import { troubleOf, type Trouble } from './trouble';
import { TroubleNote } from './TroubleNote';
import { indentJson, jsonMistake, readable } from './value';

export const valueBytesMax = 1_572_864;
export const keyBytesMax = 65_535;
/** Above this a text field is no pleasure; a file is offered instead. */
const comfortable = 262_144;

interface Draft {
  /** With which it was begun. */
  begun: Found;
  base: Found | null;
  writing: Writing;
  file: { name: string; bytes: Uint8Array<ArrayBuffer> } | null;
}

/** What was begun and not saved, for whoever comes back to it while the page is open. */
const drafts = createDrafts<Draft>();
const draftsMax = 20;

/** The version with which an unsaved edit of the key was begun, if there is one. */
export function begunEdit(key: Key): Found | null {
  return drafts.get(key)?.begun ?? null;
}

export interface EditorProps {
  /** The key as it was when editing began. Null makes a new key. */
  begun: Found | null;
  /** The key as it is now, if that is known. */
  found?: Found | null;
  /** The key; a new one begins with it. */
  prefix: Key;
  onSaved: (key: Key) => void;
  onCancel: () => void;
  onUnsaved?: (isUnsaved: boolean) => void;
}

export function Editor({ begun, found, prefix, onSaved, onCancel, onUnsaved }: EditorProps) {
  const draft = begun && drafts.get(prefix);
  const entry = begun?.entry ?? null;
  /** What the person has seen, and writes over. A new key has none, because its name can change. */
  const [base, setBase] = useState(draft?.base ?? begun);
  const [writing, setWriting] = useState<Writing>(() => draft?.writing ?? writingOf(entry?.value ?? new Uint8Array()));
  const [file, setFile] = useState(draft?.file ?? null);
  const [name, setName] = useState(() => nameOfKey(prefix));

  const key = entry?.key ?? keyOfName(name);
  const value = useMemo(() => file?.bytes ?? bytesOfWriting(writing), [file, writing]);
  const wasJson = useMemo(() => entry !== null && readable(entry.value).forms.includes('json'), [entry]);
  const isChanged = useMemo(() => value === null || !isEqual(value, entry?.value ?? new Uint8Array()), [value]) || key !== prefix;
  const wrongKey = key === null ? 'Expected pairs of hexadecimal digits.' : key.length > keyBytesMax ? `A key can be at most ${keyBytesMax} bytes; this one has ${key.length}.` : '';
  const wrongValue = value === null ? 'Expected pairs of hexadecimal digits.'
    : value.length > valueBytesMax ? `A value can be at most 1.5 MiB; this one is ${size(value.length)}.` : '';

  const forget = useKeptDraft(prefix, begun && isChanged ? { begun, base, writing, file } : null, onCancel);
  useLayoutEffect(() => onUnsaved?.(isChanged), [isChanged]);
  const { save, isBusy, isSending, trouble, conflict, endConflict } = useSave(forget, onSaved);
  const cancel = async () => {
    if (isChanged && !await confirmedDiscard()) return;
    forget();
    onCancel();
  };
  const submit = () => { if (key && value && !wrongKey && !wrongValue) save(key, value, base?.entry ?? null); };

  if (conflict) {
    const resume = () => { endConflict(); if (begun) setBase(conflict.theirs); };
    return (
      <Conflict
        theirs={conflict.theirs} mine={conflict.mine} wasNew={!base?.entry} isBusy={isBusy} onEdit={resume}
        onOver={() => { resume(); save(conflict.key, conflict.mine, conflict.theirs.entry); }}
        onTake={() => { forget(); onSaved(conflict.key); }}
      />
    );
  }
  return (
    <form class="editor stack" onSubmit={(event) => { event.preventDefault(); submit(); }}>
      {found && base && <Meanwhile found={found} base={base} />}
      {!entry && <KeyField name={name} onName={setName} wrong={wrongKey} isReadOnly={isSending} />}
      {file
        ? <FileNote name={file.name} bytes={file.bytes} wrong={wrongValue} onDrop={() => setFile(null)} />
        : <ValueField writing={writing} onWriting={setWriting} wrong={wrongValue} wasJson={wasJson} hasFocus={entry !== null} isReadOnly={isSending} />}
      {trouble && <TroubleNote trouble={trouble} />}
      <footer class="row">
        <Button look="main" type="submit" busy={isBusy} disabled={!key || wrongKey !== '' || wrongValue !== ''}>{entry ? 'Save' : 'Create'}</Button>
        <Button onClick={() => void cancel()}>Cancel</Button>
        <span class="push" />
        <FileButton isBusy={isSending} onFile={(name, bytes) => setFile({ name, bytes })} />
      </footer>
    </form>
  );
}

/** Sends a write. If the editor closes before the response, a toast reports the outcome. */
function useSave(forget: () => void, onSaved: (key: Key) => void) {
  const action = useAction();
  const [isSending, setSending] = useState(false);
  const [trouble, setTrouble] = useState<Trouble | null>(null);
  const [conflict, setConflict] = useState<{ key: Key; theirs: Found; mine: Uint8Array<ArrayBuffer> } | null>(null);
  const isOpen = useRef(true);
  useLayoutEffect(() => () => { isOpen.current = false; }, []);
  const save = (key: Key, mine: Uint8Array<ArrayBuffer>, over: Entry | null) => void action.run(async () => {
    setSending(true);
    setTrouble(null);
    const written = await write(key, mine, over?.modRevision ?? 0, over?.lease).finally(() => setSending(false));
    if (written.is === 'written') {
      forget();
      say(`${nameOf(key, 40)} was saved`, 'good');
      if (isOpen.current) onSaved(key);
    } else if (isOpen.current) setConflict({ key, theirs: written.theirs, mine });
    else say(`${nameOf(key, 40)} was not saved, because somebody else changed it.`, 'bad');
  }, (error) => {
    const found = troubleOf(error, true);
    if (isOpen.current) setTrouble(found);
    else say(`Saving ${nameOf(key, 40)}: ${found.title}. ${found.text}`, 'bad');
  });
  return { save, isBusy: action.isBusy, isSending, trouble, conflict, endConflict: () => setConflict(null) };
}

function Meanwhile({ found, base }: { found: Found; base: Found }) {
  if (found.revision <= base.revision || found.entry?.modRevision === base.entry?.modRevision) return null;
  return <p class="small" role="status">{found.entry ? 'It has changed since you opened it.' : 'It was deleted since you opened it.'}</p>;
}

/** Going to another key does not lose what was entered; without room for the draft, it asks. Returns how to drop the draft. */
function useKeptDraft(key: Key, draft: Draft | null, discard: () => void): () => void {
  const own = useRef(draft && drafts.get(key));
  const hasRoom = drafts.has(key) || drafts.size < draftsMax;
  // A late response must not drop the draft of an editor that was opened since.
  const forget = () => { if (drafts.get(key) === own.current) drafts.delete(key); };
  useUnsaved(draft !== null && !hasRoom, discard);
  useLayoutEffect(() => {
    if (!draft || !hasRoom) return forget();
    own.current = draft;
    drafts.set(key, draft);
  }, [draft?.base, draft?.writing, draft?.file]);
  return forget;
}

function ValueField({ writing, onWriting, wrong, wasJson, hasFocus, isReadOnly }: {
  writing: Writing; onWriting: (writing: Writing) => void; wrong: string; wasJson: boolean; hasFocus: boolean; isReadOnly: boolean;
}) {
  const [isTooLong, setTooLong] = useState(writing.text.length > comfortable);
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => { if (hasFocus) field.current?.focus(); }, []);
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
            {...attributes} ref={field} rows={14} value={writing.text} readOnly={isReadOnly} spellcheck={false} autocomplete="off" autocapitalize="off"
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

function FileButton({ isBusy, onFile }: { isBusy: boolean; onFile: (name: string, bytes: Uint8Array<ArrayBuffer>) => void }) {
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
      <Button look="quiet" icon="open" busy={isBusy} onClick={() => input.current?.click()}>From a file</Button>
    </>
  );
}
