import { useState } from 'preact/hooks';
import { hasStatus } from '../node';
import { useAction } from '../ui/action';
import { Button, Field, useModal } from '../ui/parts';
import { confirmedDiscard, discardUnsaved } from '../ui/unsaved';
import { identity, isSuspended, logIn, sessionNotice } from './session';

/** Hides the views of a suspended session, including their dialogs. */
export function LoginCover() {
  return <dialog class="login-cover" ref={useModal()} aria-label="Log in" onCancel={(event) => event.preventDefault()}><Login /></dialog>;
}

export function Login() {
  const [problem, setProblem] = useState('');
  const action = useAction();
  const owner = identity.value?.user;
  const submit = (form: FormData) => action.run(async () => {
    const name = form.get('name') as string;
    const isDiscarding = isSuspended.peek() && name !== owner && name !== 'root';
    setProblem('');
    if (isDiscarding && !await confirmedDiscard(`Logging in as ${name} discards what has not been saved.`)) return;
    await logIn(name, form.get('password') as string);
    if (isDiscarding) discardUnsaved();
  }, (error) => setProblem(hasStatus(error, 401) ? 'Incorrect user name or password.' : (error as Error).message));
  return (
    <form class="panel stack login" onSubmit={(event) => { event.preventDefault(); void submit(new FormData(event.currentTarget)); }}>
      <h1>Log in</h1>
      {sessionNotice.value && <p class="soft" role="status">{sessionNotice.value}</p>}
      {isSuspended.value && <p>Your unsaved changes are kept if you log in as <bdi>{owner ?? 'root'}</bdi>.</p>}
      <Field label="User name">{(field) => <input {...field} name="name" autocomplete="username" autocapitalize="off" required autofocus />}</Field>
      <Field label="Password" wrong={problem}>{(field) => <input {...field} name="password" type="password" autocomplete="current-password" />}</Field>
      {!isSecureContext && <p class="small soft">This connection is not encrypted: others on the network can read the password.</p>}
      <Button look="main" type="submit" busy={action.isBusy}>Log in</Button>
    </form>
  );
}
