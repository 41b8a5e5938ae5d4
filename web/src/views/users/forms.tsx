import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { useAction } from '../../ui/action';
import { Button, Dialog, Field } from '../../ui/parts';
import { sayError } from '../../ui/toast';
import { accessNames, scopeNames, type Scope } from './permission';
import { nameMistake, passwordBytesMax, passwordMistake } from './rules';

export type Values = (name: string) => string;

/** A button that opens a form. The form stays open, with the reason, if the change fails, and also if `run` returns false. */
export function Action({ title, isDisabled = false, run, children }: {
  title: string; isDisabled?: boolean; run: (value: Values) => Promise<boolean | void>; children: ComponentChildren;
}) {
  const [isOpen, setOpen] = useState(false);
  const action = useAction();
  const [problem, setProblem] = useState('');
  /** Null once the form is closed, which may happen before the response. */
  const content = useRef<HTMLDivElement>(null);
  const submit = (form: FormData) => action.run(async () => {
    setProblem('');
    if (await run((name) => form.get(name) as string | null ?? '') !== false) setOpen(false);
  }, (error) => content.current ? setProblem((error as Error).message) : sayError(error));
  return (
    <>
      <Button disabled={isDisabled} busy={action.isBusy} onClick={() => { setProblem(''); setOpen(true); }}>{title}</Button>
      {isOpen && (
        <Dialog
          title={title} onClose={() => setOpen(false)} onSubmit={(form) => void submit(form)}
          actions={<Button look="main" type="submit" busy={action.isBusy}>{title}</Button>}
        >
          <div class="stack" ref={content}>
            {children}
            {problem && <p class="trouble" role="alert">{problem}</p>}
          </div>
        </Dialog>
      )}
    </>
  );
}

export function NameField() {
  return <Field label="Name">{(field) => <input {...field} name="name" autocomplete="off" autocapitalize="off" required autofocus />}</Field>;
}

export function newNameOf(value: Values): string {
  const mistake = nameMistake(value('name'));
  if (mistake) throw new Error(mistake);
  return value('name');
}

export function PasswordFields({ hasFocus = false }: { hasFocus?: boolean }) {
  return (
    <>
      <Field label="Password" hint={`At most ${passwordBytesMax} bytes.`}>
        {(field) => <input {...field} name="password" type="password" autocomplete="new-password" required autofocus={hasFocus} />}
      </Field>
      <Field label="Repeat password">{(field) => <input {...field} name="repeated" type="password" autocomplete="new-password" required />}</Field>
    </>
  );
}

export function passwordOf(value: Values): string {
  const mistake = passwordMistake(value('password'), value('repeated'));
  if (mistake) throw new Error(mistake);
  return value('password');
}

export function PermissionFields() {
  const [scope, setScope] = useState<Scope>('prefix');
  const options = (names: Record<string, string>) => Object.entries(names).map(([value, text]) => <option key={value} value={value}>{text}</option>);
  return (
    <>
      <Field label="Access">{(field) => <select {...field} name="access" autofocus>{options(accessNames)}</select>}</Field>
      <Field label="Applies to">
        {(field) => <select {...field} name="scope" onChange={(event) => setScope(event.currentTarget.value as Scope)}>{options(scopeNames)}</select>}
      </Field>
      {scope !== 'all' && (
        <Field label={{ prefix: 'Prefix', key: 'Key', range: 'First key' }[scope]}>{(field) => <input {...field} name="key" autocapitalize="off" required />}</Field>
      )}
      {scope === 'range' && (
        <Field label="End" hint="Not included. Leave it empty for no upper bound.">{(field) => <input {...field} name="end" autocapitalize="off" />}</Field>
      )}
    </>
  );
}
