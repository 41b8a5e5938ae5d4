import { useState } from 'preact/hooks';
import { hasStatus } from '../node';
import { Button, Field } from '../ui/parts';
import { logIn, sessionNotice } from './session';

export function Login() {
  const [problem, setProblem] = useState('');
  const [isBusy, setBusy] = useState(false);
  const submit = async (form: FormData) => {
    setBusy(true);
    setProblem('');
    try {
      await logIn(form.get('name') as string, form.get('password') as string);
    } catch (error) {
      setProblem(hasStatus(error, 401) ? 'Incorrect user name or password.' : (error as Error).message);
    }
    setBusy(false);
  };
  return (
    <form class="panel stack login" onSubmit={(event) => { event.preventDefault(); void submit(new FormData(event.currentTarget)); }}>
      <h1>Log in</h1>
      {sessionNotice.value && <p class="soft" role="status">{sessionNotice.value}</p>}
      <Field label="User name">{(field) => <input {...field} name="name" autocomplete="username" autocapitalize="off" required autofocus />}</Field>
      <Field label="Password" wrong={problem}>{(field) => <input {...field} name="password" type="password" autocomplete="current-password" />}</Field>
      {!isSecureContext && <p class="small soft">This connection is not encrypted: others on the network can read the password.</p>}
      <Button look="main" type="submit" disabled={isBusy}>Log in</Button>
    </form>
  );
}
