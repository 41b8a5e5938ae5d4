import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { identity, isAdmin } from '../../auth/session';
import { useKeys } from '../../keys';
import { go, href } from '../../route';
import { Button, Empty, Field } from '../../ui/parts';
import { sayError } from '../../ui/toast';
import { keyOfText } from '../data/bytes';
import { KeyName } from '../data/KeyName';
import { change, refresh, useAuthQuery } from './api';
import { Action, NameField, PasswordFields, passwordOf, PermissionFields } from './forms';
import { describePermission, permissionOf, type Access, type Scope } from './permission';
import './users.css';

const rowsMax = 50;

/** `#/users/user/NAME`, `#/users/role/NAME`. Without the root role, users see only their own account. */
export function Users({ rest: [kind, name] }: { rest: string[] }) {
  useKeys('Users', [{ key: 'r', text: 'Refresh', run: refresh }]);
  const role = kind === 'role' && name && <Role key={name} name={name} />;
  if (!isAdmin.value) {
    return (
      <div class="users">
        <p class="soft wide">Managing users and roles requires the root role.</p>
        <User name={identity.value?.user ?? ''} />
        {role || <div class="panel"><Empty title="Select a role to see its permissions" /></div>}
      </div>
    );
  }
  return (
    <div class="users">
      {!identity.value?.enabled && (
        <p class="soft wide">
          <strong>Authentication is off:</strong> anyone who can connect has full access. Turn it on with <code>kvorum auth enable</code>.
        </p>
      )}
      <div class="stack">
        <Names kind="user" title="Users">
          <Action title="Add user" run={(value) => create('user', { name: value('name'), password: passwordOf(value) })}><NameField /><PasswordFields /></Action>
        </Names>
        <Names kind="role" title="Roles">
          <Action title="Add role" run={(value) => create('role', { name: value('name') })}><NameField /></Action>
        </Names>
      </div>
      {role || (name ? <User key={name} name={name} /> : (
        <div class="panel"><Empty title="Select a user or a role"><p>Users have roles, and roles grant access to keys.</p></Empty></div>
      ))}
    </div>
  );
}

async function create(kind: string, body: { name: string; password?: string }): Promise<void> {
  await change(`${kind}/add`, body);
  go('users', [kind, body.name]);
}

function Name({ name }: { name: string }) {
  return <KeyName name={keyOfText(name)} />;
}

function Names({ kind, title, children }: { kind: 'user' | 'role'; title: string; children: ComponentChildren }) {
  const { found, problem } = useAuthQuery(`${kind}/list`);
  return (
    <section class="panel" aria-label={title}>
      <header><h2>{title}</h2><span class="push" />{children}</header>
      <Rows noun={`${kind}s`} problem={problem} rows={found && (found[`${kind}s`] ?? []).map((text) => ({ text, link: href('users', kind, text) }))} />
    </section>
  );
}

function User({ name }: { name: string }) {
  const { found, problem } = useAuthQuery('user/get', { name });
  const rows = found && (found.roles ?? []).map((role) => ({
    text: role, link: href('users', 'role', role), revoke: () => change('user/revoke', { name, role }),
  }));
  return (
    <section class="panel stack" aria-label="Selected user">
      <h2>User <Name name={name} /></h2>
      <h3>Roles</h3>
      <Rows noun="roles" problem={problem} rows={rows} />
      {found && isAdmin.value && (
        <div class="row">
          <Action title="Grant role" run={(value) => change('user/grant', { user: name, role: value('role') })}><RoleField held={found.roles ?? []} /></Action>
          <Action title="Change password" run={(value) => change('user/changepw', { name, password: passwordOf(value) })}>
            <p>This ends all sessions of <Name name={name} />.</p>
            <PasswordFields />
          </Action>
          <Action title="Delete user" isDanger run={() => change('user/delete', { name }).then(() => go('users'))}>
            <p><Name name={name} /> loses access immediately.</p>
          </Action>
        </div>
      )}
    </section>
  );
}

function RoleField({ held }: { held: string[] }) {
  const { found, problem } = useAuthQuery('role/list');
  // The root role can be granted without having been created.
  const roles = [...new Set([...found?.roles ?? [], 'root'])].filter((role) => !held.includes(role));
  return (
    <Field label="Role" wrong={problem}>
      {(field) => (
        <select {...field} name="role" required autofocus>
          <option value="">Select a role</option>
          {roles.map((role) => <option key={role} value={role}>{role}</option>)}
        </select>
      )}
    </Field>
  );
}

function Role({ name }: { name: string }) {
  return (
    <section class="panel stack" aria-label="Selected role">
      <h2>Role <Name name={name} /></h2>
      {name === 'root' ? <p>Full access to all keys, users and cluster operations.</p> : <Permissions role={name} />}
    </section>
  );
}

function Permissions({ role }: { role: string }) {
  const { found, problem } = useAuthQuery('role/get', { role });
  const rows = found && (found.perm ?? []).map((one) => ({
    text: describePermission(one), revoke: () => change('role/revoke', { role, key: one.key, range_end: one.range_end }),
  }));
  return (
    <>
      <h3>Permissions</h3>
      <Rows noun="permissions" problem={problem} rows={rows} />
      {found && isAdmin.value && (
        <div class="row">
          <Action
            title="Grant permission"
            run={(value) => change('role/grant', { name: role, perm: permissionOf(value('access') as Access, value('scope') as Scope, value('key'), value('end')) })}
          >
            <PermissionFields />
          </Action>
          <Action title="Delete role" isDanger run={() => change('role/delete', { role }).then(() => go('users'))}>
            <p>Every user with the role <Name name={role} /> loses its permissions.</p>
          </Action>
        </div>
      )}
    </>
  );
}

interface Row {
  text: string;
  link?: string;
  revoke?: () => Promise<void>;
}

function Rows({ noun, rows, problem }: { noun: string; rows?: Row[]; problem?: string }) {
  const [filter, setFilter] = useState('');
  if (problem) return <p class="trouble" role="alert">{problem} <Button onClick={refresh}>Retry</Button></p>;
  if (!rows?.length) return <p class="faint">{rows ? `No ${noun}.` : 'Loading…'}</p>;
  const matching = rows.filter((row) => row.text.includes(filter));
  return (
    <div>
      {(rows.length > rowsMax || filter) && (
        <Field label={`Filter ${noun}`} hint={`Showing ${Math.min(matching.length, rowsMax)} of ${rows.length}.`}>
          {(field) => <input {...field} type="search" value={filter} onInput={(event) => setFilter(event.currentTarget.value)} />}
        </Field>
      )}
      <ul class="plain">
        {matching.slice(0, rowsMax).map(({ text, link, revoke }) => (
          <li key={text}>
            {link ? <a href={link}><Name name={text} /></a> : <span>{text}</span>}
            {revoke && isAdmin.value && <Button look="quiet" label={`Revoke ${text}`} onClick={() => void revoke().catch(sayError)}>Revoke</Button>}
          </li>
        ))}
      </ul>
    </div>
  );
}
