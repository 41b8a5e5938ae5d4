import { useState } from 'preact/hooks';
import { identity, isAdmin } from '../../auth/session';
import { info } from '../../failover';
import { useKeys } from '../../keys';
import { href } from '../../route';
import { Badge, Button, Table, type Column } from '../../ui/parts';
import { Panel, useReader } from '../../ui/reader';
import { fromRoute, keyOfText, size, toRoute, type Key } from '../data/bytes';
import { KeyName } from '../data/KeyName';
import { readLevel, readLoad, readQuotas } from './api';
import { fullness, quotaWords, rowsMax, type Limits, type PrefixUse, type UserUse } from './sums';
import './usage.css';

/** A longer prefix cannot be measured. */
const prefixBytesMax = 1024;
const crumbsMax = 8;

const count = (value: number) => value.toLocaleString('en-US', { maximumFractionDigits: 1 });
const of = (used: number, limit: number | undefined, show = count) => limit === undefined ? show(used) : `${show(used)} of ${show(limit)}`;
const linkTo = (prefix: Key) => href('usage', toRoute(prefix));

/** `#/usage/PREFIX`: what fills the store, and who causes the load. */
export function Usage({ rest: [part = ''] }: { rest: string[] }) {
  const [turn, setTurn] = useState(0);
  const refresh = () => setTurn((before) => before + 1);
  useKeys('Usage', [{ key: 'r', text: 'Measure again', run: refresh }]);
  return (
    <div class="usage stack">
      {!isAdmin.value && <p class="soft">You see only the keys that you may read, and your own load.</p>}
      <Store prefix={fromRoute(part)} turn={turn} onRefresh={refresh} />
      <Load />
      <Quotas turn={turn} />
    </div>
  );
}

/** A quota has a column of its own, so that a share is never read as the use of a limit. */
function prefixColumns(title: string, share: (row: PrefixUse) => number, rows: PrefixUse[]): Column<PrefixUse>[] {
  const quota: Column<PrefixUse> = { title: 'Quota', isNumber: true, cell: (row) => quotaWords(row) };
  return [
    { title: 'Prefix', cell: (row) => <PrefixName row={row} /> },
    { title: 'Size', isNumber: true, cell: (row) => size(row.bytes) },
    { title: 'Keys', isNumber: true, cell: (row) => count(row.keys) },
    {
      title,
      cell: (row) => {
        const percent = Math.floor(100 * Math.min(1, share(row)));
        return <span class="share"><span aria-hidden="true"><i style={{ width: `${percent}%` }} /></span>{percent}%</span>;
      },
    },
    ...rows.some((row) => quotaWords(row)) ? [quota] : [],
  ];
}

function PrefixName({ row }: { row: PrefixUse }) {
  const name = row.name === '' ? 'All keys' : <KeyName name={row.name} />;
  const full = fullness(row);
  return (
    <>
      {row.isKey || row.name.length > prefixBytesMax ? name : <a href={linkTo(row.name)}>{name}</a>}
      {full >= 0.9 && <> <Badge tone={full >= 1 ? 'bad' : 'warn'}>{full >= 1 ? 'quota full' : 'quota nearly full'}</Badge></>}
    </>
  );
}

function Store({ prefix, turn, onRefresh }: { prefix: Key; turn: number; onRefresh: () => void }) {
  const result = useReader(readLevel(prefix), [prefix, turn]);
  const parts = prefix.match(/\/?[^/]*\/|[^]+/g) ?? [];
  const crumbs = parts.map((name, index) => ({ name, prefix: parts.slice(0, index + 1).join('') })).slice(-crumbsMax);
  return (
    <Panel title="What fills the store" result={result} tools={<Button onClick={onRefresh}>Measure again</Button>}>
      {({ total, largest, next }) => {
        const rows = largest.slice(0, rowsMax);
        const others = total.keys - rows.reduce((sum, row) => sum + row.keys, 0);
        return (
          <>
            <nav class="row" aria-label="Prefix">
              <a href={href('usage')}>All keys</a>
              {crumbs.map((one) => <a key={one.prefix} href={linkTo(one.prefix)}><KeyName name={one.name} /></a>)}
            </nav>
            <p class="soft" role="status">
              {next !== null && 'Still counting. So far: '}
              {of(total.bytes, total.limits.bytes, size)} in {of(total.keys, total.limits.keys)} {total.keys === 1 ? 'key' : 'keys'}, without history.
              {others > 0 && ` The ${rowsMax} largest entries are shown.`}
            </p>
            {rows.length > 0 && (
              <Table caption="The largest prefixes and keys" rows={rows} keyOf={(row) => row.name} columns={prefixColumns(`Share of ${size(total.bytes)}`, (row) => row.bytes / total.bytes, rows)} />
            )}
          </>
        );
      }}
    </Panel>
  );
}

const userColumn: Column<{ user: string }> = { title: 'User', cell: ({ user }) => user === '' ? <span class="soft">anonymous</span> : <KeyName name={keyOfText(user)} /> };

const loadColumns: Column<UserUse>[] = [
  userColumn,
  { title: 'Requests/s', isNumber: true, cell: (row) => count(row.requests_per_second) },
  { title: 'Refused', isNumber: true, cell: (row) => count(row.refused) },
  { title: 'Leases', isNumber: true, cell: (row) => of(row.leases, row.limits.leases) },
  { title: 'Sessions', isNumber: true, cell: (row) => count(row.sessions) },
  { title: 'Connections', isNumber: true, cell: (row) => count(row.connections) },
  { title: 'Streams', isNumber: true, cell: (row) => count(row.streams) },
  { title: 'Watchers', isNumber: true, cell: (row) => count(row.watchers) },
  { title: 'Request memory', isNumber: true, cell: (row) => size(row.memory) },
];

function Load() {
  return (
    <Panel title="Who causes the load" result={useReader(readLoad, [info.value?.failover?.join()])}>
      {({ nodes, users }) => {
        const missing = (info.value?.nodes ?? []).map((one) => one.name).filter((name) => !nodes.includes(name)).sort();
        return (
          <>
            <p class="soft">
              Summed over {nodes.join(', ')}.
              {missing.length > 0 && ` Not reached from this browser: ${missing.join(', ')}.`}
              {users.length > rowsMax && ` The ${rowsMax} busiest users are shown.`}
              {!identity.value?.enabled && ' Authentication is off, so every caller is anonymous.'}
            </p>
            {users.length > 0 && <Table caption="The busiest users" rows={users.slice(0, rowsMax)} keyOf={(row) => row.user} columns={loadColumns} />}
            <p class="small soft">
              Request memory is what a user’s open requests and streams occupy right now. It is not stored data, which is counted by prefix above, and
              not by user.
            </p>
          </>
        );
      }}
    </Panel>
  );
}

type UserQuota = { user: string; limits: Limits };

const limitColumns: Column<UserQuota>[] = [
  { title: 'User', cell: (row) => row.user === '' ? <span class="soft">default</span> : userColumn.cell(row) },
  ...([['Leases', 'leases'], ['Watchers per node', 'watchers'], ['Requests/s per node', 'requests_per_second'], ['Work', 'work']] as const)
    .map(([title, name]) => ({ title, isNumber: true, cell: ({ limits }: UserQuota) => limits[name]?.toLocaleString('en-US') ?? '–' })),
];

function Quotas({ turn }: { turn: number }) {
  return (
    <Panel title="Quotas" result={useReader(readQuotas, [turn])}>
      {(found) => {
        const users = [...Object.keys(found.default).length > 0 ? [{ user: '', limits: found.default }] : [], ...found.users];
        const hidden = Math.max(0, found.prefixes.length - rowsMax) + Math.max(0, users.length - rowsMax);
        return (
          <>
            {found.prefixes.length > 0 && (
              <Table caption="The fullest quotas of prefixes" rows={found.prefixes.slice(0, rowsMax)} keyOf={(row) => row.name} columns={prefixColumns('Share of quota', fullness, found.prefixes)} />
            )}
            {users.length > 0 && <Table caption="Quotas of users" rows={users.slice(0, rowsMax)} keyOf={(row) => row.user} columns={limitColumns} />}
            <p class="soft">
              {found.prefixes.length + users.length === 0 && 'No quotas. '}
              {hidden > 0 && <><code>kvorum quota list</code> shows {count(hidden)} more. </>}
              Root sets them with <code>kvorum quota set</code>.
            </p>
          </>
        );
      }}
    </Panel>
  );
}
