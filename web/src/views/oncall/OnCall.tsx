import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { isAdmin } from '../../auth/session';
import { useKeys } from '../../keys';
import { count, timeOfDay } from '../../recording/words';
import { go, href } from '../../route';
import { Badge, Button, Tabs } from '../../ui/parts';
import { Panel, useReader } from '../../ui/reader';
import { CopyButton } from '../../ui/toast';
import { fromRoute, keyOfText, textOf, toRoute, type Key } from '../data/bytes';
import { KeyName } from '../data/KeyName';
import { percentEncoded } from '../usage/sums';
import { decode, readOften, requeueCommand, type Contender, type EncodedBytes, type Listing, type Lock, type Queue } from './api';
import { BackupPanels } from './Backups';
import { age, clock, When } from './When';
import './oncall.css';

const tabs = [{ value: 'locks', text: 'Locks' }, { value: 'queues', text: 'Queues' }, { value: 'backups', text: 'Backups' }];

/** `#/on-call/TAB/PREFIX/CURSOR`: who holds what, what is stuck, and what can be restored. */
export function OnCall({ rest: [part, prefix = '', cursor = ''] }: { rest: string[] }) {
  const tab = tabs.find((one) => one.value === part)?.value ?? 'locks';
  const query = { what: tab, prefix: fromRoute(prefix), cursor };
  return (
    <div class="on-call stack">
      <Tabs label="Subject" tabs={tabs} value={tab} onChange={(value) => go('on-call', [value])} />
      {tab === 'backups' ? <BackupPanels />
        : tab === 'queues' ? <Names<Queue> key={tab} {...query} title="Queues" none="No queue has items or dead letters" show={QueueCard} />
        : (
          <Names<Lock> key={tab} {...query} title="Locks and elections" none="No lock is held and no election has a candidate" show={LockCard}>
            The state, the time and the user come from the node. Nothing checks what a client says; etcd’s clients and those before 0.4 say nothing.
          </Names>
        )}
    </div>
  );
}

interface NamesProps<T> {
  what: string;
  prefix: Key;
  cursor: string;
  title: string;
  none: string;
  show: (item: T, now: string) => ComponentChildren;
  children?: ComponentChildren;
}

function Names<T extends { name: EncodedBytes }>({ what, prefix, cursor, title, none, show, children }: NamesProps<T>) {
  const [turn, setTurn] = useState(0);
  const refresh = () => setTurn((before) => before + 1);
  useKeys('On call', [{ key: 'r', text: 'Refresh', run: refresh }]);
  const path = `v1/${what}?prefix=${percentEncoded(prefix)}&cursor=${encodeURIComponent(cursor)}`;
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => { if (field.current) field.current.value = textOf(prefix) ?? ''; }, [prefix]);
  const filter = (
    <form class="row" onSubmit={(event) => {
      event.preventDefault();
      go('on-call', [what, toRoute(keyOfText(new FormData(event.currentTarget).get('prefix') as string))]);
      refresh();
    }}>
      <input ref={field} class="input" type="search" name="prefix" aria-label="Name prefix" placeholder="Name prefix…" />
      <Button type="submit">Show</Button>
    </form>
  );
  return (
    <Panel title={title} result={useReader(readOften<Listing<T>>(path), [path, turn])} tools={filter}>
      {({ time, items, next }) => (
        <>
          {(next !== null || cursor) && (
            <p class="notice calm">
              This list is incomplete. Give a prefix, or
              {next !== null ? <a href={href('on-call', what, toRoute(prefix), next)}>continue with the next keys</a>
                : <a href={href('on-call', what, toRoute(prefix))}>go back to the first keys</a>}
            </p>
          )}
          {items.length === 0 && next === null && !cursor && <p role="status">{none}{prefix && <> under <KeyName name={prefix} /></>}, among the keys that you may read.</p>}
          {items.map((item) => <article key={decode(item.name)}>{show(item, time)}</article>)}
          <p class="small soft">
            As of {timeOfDay(Date.parse(time))}. {!isAdmin.value && 'You see only those whose keys you may all read, and no other user’s name. '}
            {items.length > 0 && children}
          </p>
        </>
      )}
    </Panel>
  );
}

const keysLink = (name: EncodedBytes, folder = '') => href('data', toRoute(`${decode(name)}/${folder}`));

function Value({ value }: { value: EncodedBytes }) {
  const bytes = decode(value);
  return <code><KeyName name={bytes} />{bytes.length < value.size && '…'}</code>;
}

/** Contenders that are shown before the rest is folded away. */
const contendersOpen = 5;

function LockCard({ name, kind, count: total, partial, contenders }: Lock, now: string) {
  const list = (some: Contender[]) => (
    <ul class="plain contenders">
      {some.map((one) => <li key={one.id}><ContenderRow one={one} name={name} isElection={kind === 'election'} now={now} /></li>)}
    </ul>
  );
  return (
    <>
      <h3><a href={keysLink(name)}><KeyName name={decode(name)} /></a> <Badge>{kind}</Badge></h3>
      {partial && <p class="soft">This name has too many keys to tell who holds it.</p>}
      {list(contenders.slice(0, contendersOpen))}
      {contenders.length > contendersOpen && (
        <details>
          <summary>{count(total - contendersOpen)} more{total > contenders.length && `, of which the oldest ${contenders.length - contendersOpen} are listed`}</summary>
          {list(contenders.slice(contendersOpen))}
        </details>
      )}
    </>
  );
}

function ContenderRow({ one, name, isElection, now }: { one: Contender; name: EncodedBytes; isElection: boolean; now: string }) {
  const { id, state, asked, since, user, claim, value } = one;
  const said = claim && `${claim.account ?? ''}@${claim.host ?? ''} ${claim.process ?? ''} pid ${claim.pid ?? '?'}`;
  return (
    <>
      <span><Badge tone={state === 'holds' ? 'good' : undefined}>{state === 'holds' && isElection ? 'leads' : state}</Badge></span>
      <span>since <When {...since} now={now} />{!since.exact && asked.exact && <span class="soft">; asked {age(asked.time, now)} ago</span>}</span>
      <span class="who">
        {user !== null && <span><span class="soft">user </span><KeyName name={keyOfText(user)} /></span>}
        {said && <span><span class="soft">client says </span><KeyName name={keyOfText(said)} />{claim.time && !asked.exact && `, asked ${clock(claim.time)}`}</span>}
        {value && <span><span class="soft">value </span><Value value={value} /></span>}
        {user === null && !said && !value && <span class="soft">no description</span>}
      </span>
      <a class="small" href={href('data', toRoute(`${decode(name)}/`), toRoute(`${decode(name)}/${id}`))}>token {asked.revision}</a>
    </>
  );
}

function QueueCard({ name, depth, taken, delayed, dead, partial, oldest, letters }: Queue, now: string) {
  const requeue = requeueCommand(name);
  return (
    <>
      <h3><a href={keysLink(name)}><KeyName name={decode(name)} /></a></h3>
      {partial && <p class="soft">This queue has more keys than were counted, and may have an older item.</p>}
      <dl>
        <dt>Depth</dt>
        <dd>{partial && 'at least '}{count(depth)} <span class="soft">({count(taken)} taken, {count(delayed)} delayed)</span></dd>
        <dt>Oldest item</dt>
        <dd>{oldest ? <><When {...oldest.since} now={now} />, attempt {count(oldest.attempt)}: <Value value={oldest.value} /></> : 'none'}</dd>
        <dt>Dead letters</dt>
        <dd>
          {dead > 0 ? <><Badge tone="bad">{count(dead)}</Badge> <a href={keysLink(name, 'dead/')}>Show their keys</a></> : 'none'}
          {letters.length > 0 && (
            <ul class="plain">
              {letters.map(({ id, since, attempts, value, error }) => (
                <li key={decode(id)}>
                  <When {...since} now={now} />{attempts !== null && `, after ${count(attempts)} ${attempts === 1 ? 'attempt' : 'attempts'}`}: <Value value={value} />
                  {error && <div><span class="soft">Last error: </span><KeyName name={keyOfText(error)} isWhole /></div>}
                </li>
              ))}
              {dead > letters.length && <li class="soft">and {count(dead - letters.length)} more</li>}
            </ul>
          )}
        </dd>
        {dead > 0 && (
          <>
            <dt>Requeue them</dt>
            <dd class="command">
              <code>{requeue ?? 'kvorum dead-letters requeue NAME --all'}</code>
              {requeue && <CopyButton text={requeue} label="Copy the command that requeues the dead letters" />}
            </dd>
          </>
        )}
      </dl>
    </>
  );
}
