import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Button, Dialog, Field } from '../../ui/parts';
import { accessNames, scopeNames, type Scope } from './permission';

export type Values = (name: string) => string;

/** A button that opens a form. The form stays open, with the reason, if the change fails. */
export function Action({ title, isDanger = false, run, children }: {
  title: string; isDanger?: boolean; run: (value: Values) => Promise<void>; children: ComponentChildren;
}) {
  const [isOpen, setOpen] = useState(false);
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState('');
  const submit = async (form: FormData) => {
    setBusy(true);
    try {
      await run((name) => form.get(name) as string | null ?? '');
      setOpen(false);
    } catch (error) {
      setProblem((error as Error).message.replace('etcdserver: ', 'Failed: '));
    }
    setBusy(false);
  };
  return (
    <>
      <Button look={isDanger ? 'danger' : undefined} onClick={() => { setProblem(''); setOpen(true); }}>{title}</Button>
      {isOpen && (
        <Dialog
          title={title} onClose={() => setOpen(false)} onSubmit={(form) => void submit(form)}
          actions={<Button look={isDanger ? 'danger' : 'main'} type="submit" disabled={isBusy}>{title}</Button>}
        >
          {children}
          {problem && <p class="trouble" role="alert">{problem}</p>}
        </Dialog>
      )}
    </>
  );
}

export function NameField() {
  return <Field label="Name">{(field) => <input {...field} name="name" autocomplete="off" autocapitalize="off" required autofocus />}</Field>;
}

export function PasswordFields() {
  return (
    <>
      <Field label="Password" hint="At most 72 bytes.">{(field) => <input {...field} name="password" type="password" autocomplete="new-password" required />}</Field>
      <Field label="Repeat password">{(field) => <input {...field} name="repeated" type="password" autocomplete="new-password" required />}</Field>
    </>
  );
}

export function passwordOf(value: Values): string {
  if (value('password') !== value('repeated')) throw new Error('The passwords do not match.');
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
