import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { identity, isAdmin } from '../../auth/session';
import { useKeys } from '../../keys';
import { go, href } from '../../route';
import { useAction } from '../../ui/action';
import { ActionButton } from '../../ui/ActionButton';
import { confirmed } from '../../ui/confirm';
import { Button, Empty, Field } from '../../ui/parts';
import { say } from '../../ui/toast';
import { keyOfText } from '../data/bytes';
import { KeyName } from '../data/KeyName';
import { change, changePassword, query, refresh, useAuthQuery } from './api';
import { Action, NameField, newNameOf, PasswordFields, passwordOf, PermissionFields } from './forms';
import { describePermission, narrowedBy, permissionOf, type Access, type Permission, type Scope } from './permission';
import './users.css';

const rowsMax = 50;

/** `#/users/user/NAME`, `#/users/role/NAME`. Without the root role, users see only their own account. */
export function Users({ rest: [kind, name] }: { rest: string[] }) {
  useKeys('Users', [{ key: 'r', text: 'Refresh', run: refresh }]);
  useEffect(() => { window.scrollTo(0, 0); }, [kind, name]);
  const role = kind === 'role' && name && <Role key={name} name={name} />;
  if (!isAdmin.value) {
    return (
      <div class={`users${role ? ' has-details' : ''}`}>
        <p class="soft wide">Managing users and roles requires the root role.</p>
        <div class="lists"><User name={identity.value?.user ?? ''} /></div>
        {role && <a class="back" href={href('users')}>‹ Your roles</a>}
        {role || <div class="panel none"><Empty title="Select a role to see its permissions" /></div>}
      </div>
    );
  }
  return (
    <div class={`users${name ? ' has-details' : ''}`}>
      {!identity.value?.enabled && (
        <p class="soft wide">
          <strong>Authentication is off:</strong> anyone who can connect has full access. Turn it on with <code>kvorum auth enable</code>.
        </p>
      )}
      <div class="stack lists">
        <Names kind="user" title="Users">
          <Action title="Add user" run={(value) => create('user', { name: newNameOf(value), password: passwordOf(value) })}><NameField /><PasswordFields /></Action>
        </Names>
        <Names kind="role" title="Roles">
          <Action title="Add role" run={(value) => create('role', { name: newNameOf(value) })}><NameField /></Action>
        </Names>
      </div>
      {name && <a class="back" href={href('users')}>‹ All users and roles</a>}
      {role || (name ? <User key={name} name={name} /> : (
        <div class="panel none"><Empty title="Select a user or a role"><p>Users have roles, and roles grant access to keys.</p></Empty></div>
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
  const isFixed = name === 'root' && identity.value?.enabled === true;
  const rows = found && (found.roles ?? []).map((role): Row => ({
    text: role, link: href('users', 'role', role),
    revoke: isFixed && role === 'root' ? undefined : {
      run: () => change('user/revoke', { name, role }),
      consequence: <p><Name name={name} /> immediately loses the access that only the role <Name name={role} /> gives.</p>,
    },
  }));
  const setPassword = async (password: string) => {
    await changePassword(name, password);
    say(<>The password of <Name name={name} /> was changed</>, 'good');
  };
  return (
    <section class="panel stack" aria-label="Selected user">
      <h2>User <Name name={name} /></h2>
      <h3>Roles</h3>
      <Rows noun="roles" problem={problem} rows={rows} />
      {isAdmin.value && (
        <div class="row">
          <Action title="Grant role" isDisabled={!found} run={(value) => change('user/grant', { user: name, role: value('role') })}>
            <RoleField held={found?.roles ?? []} />
          </Action>
          <Action title="Change password" isDisabled={!found} run={(value) => setPassword(passwordOf(value))}>
            <p>This ends all sessions of <Name name={name} />. A user who was created without a password cannot get one.</p>
            <PasswordFields hasFocus />
          </Action>
          {!isFixed && (
            <ActionButton
              look="danger" disabled={!found} run={() => change('user/delete', { name }).then(() => go('users'))}
              question={{ title: 'Delete this user?', text: <p><Name name={name} /> loses access immediately.</p>, yes: 'Delete user' }}
            >
              Delete user
            </ActionButton>
          )}
        </div>
      )}
      {isFixed && <p class="small soft">While authentication is on, this user cannot be deleted or lose the root role.</p>}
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
  const rows = found && (found.perm ?? []).map((one): Row => ({
    text: describePermission(one),
    revoke: {
      run: () => change('role/revoke', { role, key: one.key, range_end: one.range_end }),
      consequence: <p>Every user with the role <Name name={role} /> immediately loses “{describePermission(one)}”, unless another permission covers it.</p>,
    },
  }));
  return (
    <>
      <h3>Permissions</h3>
      <Rows noun="permissions" problem={problem} rows={rows} />
      {isAdmin.value && (
        <div class="row">
          <Action
            title="Grant permission" isDisabled={!found}
            run={(value) => grant(role, permissionOf(value('access') as Access, value('scope') as Scope, value('key'), value('end')))}
          >
            <PermissionFields />
          </Action>
          <ActionButton
            look="danger" disabled={!found} run={() => change('role/delete', { role }).then(() => go('users'))}
            question={{ title: 'Delete this role?', text: <p>Every user with the role <Name name={role} /> loses its permissions.</p>, yes: 'Delete role' }}
          >
            Delete role
          </ActionButton>
        </div>
      )}
    </>
  );
}

/** Asks first if the grant takes access away. It reads the role again, because the list on the page may be old. */
async function grant(role: string, perm: Permission): Promise<boolean> {
  const narrowed = narrowedBy(perm, (await query('role/get', { role })).perm ?? []);
  const isWanted = !narrowed || await confirmed({
    title: 'Narrow this permission?', yes: 'Replace',
    text: (
      <p>
        “{describePermission(perm)}” replaces “{describePermission(narrowed)}”. Every user with the role <Name name={role} /> immediately
        loses {perm.permType === 'READ' ? 'write' : 'read'} access to these keys, unless another permission covers them.
      </p>
    ),
  });
  if (isWanted) await change('role/grant', { name: role, perm });
  return isWanted;
}

interface Row {
  text: string;
  link?: string;
  revoke?: { run: () => Promise<void>; consequence: ComponentChildren };
}

function Rows({ noun, rows, problem }: { noun: string; rows?: Row[]; problem?: string }) {
  const [filter, setFilter] = useState('');
  const action = useAction();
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
            {revoke && isAdmin.value && (
              <ActionButton
                look="quiet" label={`Revoke ${text}`} action={action} run={revoke.run}
                question={{ title: `Revoke this ${link ? 'role' : 'permission'}?`, text: revoke.consequence, yes: 'Revoke' }}
              >
                Revoke
              </ActionButton>
            )}
          </li>
        ))}
      </ul>
    </div>
  );
}
