import { signal } from '@preact/signals';
import type { ComponentType } from 'preact';
import { useEffect } from 'preact/hooks';
import './app.css';
import { Login, LoginCover } from './auth/Login';
import { canLogOut, identity, isAdmitted, isSuspended, logOut, sessionNotice } from './auth/session';
import { Clusters, ownName } from './clusters/Clusters';
import { allKeys, keyName, useKeys } from './keys';
import { MissedNotice } from './missed';
import { href, go, route } from './route';
import { theme, type Theme } from './theme';
import { ActionButton } from './ui/ActionButton';
import { Confirmation } from './ui/Confirmation';
import { Button, Dialog, Empty } from './ui/parts';
import { Icon } from './ui/icons';
import { Toasts } from './ui/toast';
import { confirmedDiscard, hasUnsaved } from './ui/unsaved';
import { VerdictBar } from './VerdictBar';
import { Cluster } from './views/cluster/Cluster';
import { Data } from './views/data/Data';
import { Health } from './views/health/Health';
import { Lab } from './views/lab/Lab';
import { leaveTour } from './views/lab/tours/run';
import { stopWriter, writer } from './views/lab/writer';
import { Learn } from './views/learn/Learn';
import { Manual } from './views/manual/Manual';
import { OnCall } from './views/oncall/OnCall';
import { Time } from './views/time/Time';
import { Usage } from './views/usage/Usage';
import { Users } from './views/users/Users';
import { Welcome } from './Welcome';

/** Each gets what stands behind its name in the route. */
const views: Record<string, { title: string; key: string; view: ComponentType<{ rest: string[] }> }> = {
  cluster: { title: 'Cluster', key: '1', view: Cluster },
  lab: { title: 'Lab', key: '2', view: Lab },
  time: { title: 'Time', key: '3', view: Time },
  data: { title: 'Data', key: '4', view: Data },
  health: { title: 'Health', key: '5', view: Health },
  'on-call': { title: 'On call', key: '0', view: OnCall },
  users: { title: 'Users', key: '6', view: Users },
  usage: { title: 'Usage', key: '7', view: Usage },
  learn: { title: 'Learn', key: '8', view: Learn },
  manual: { title: 'Manual', key: '9', view: Manual },
};

const groups = [
  { title: 'Running', verb: 'Run', names: ['cluster', 'health', 'data', 'on-call', 'usage', 'users'] },
  { title: 'Learning', verb: 'Learn', names: ['learn', 'lab', 'time'] },
] as const;

const isShowingKeys = signal(false);
const isShowingClusters = signal(false);

export function App() {
  return (
    <>
      {isAdmitted.value || isSuspended.value ? <Dashboard /> : <Entrance />}
      {isSuspended.value && <LoginCover />}
      <Confirmation />
    </>
  );
}

function Entrance() {
  return (
    <div class="shell">
      <header class="top"><span class="brand"><Icon name="clusters" />Kvorum</span><span class="push" /><ThemeButton /></header>
      <main class="main">{identity.value ? <Login /> : <p class="empty" role="status">{sessionNotice.value || 'Connecting…'}</p>}</main>
    </div>
  );
}

/** The page that `kvorum lab export` writes: the recorded tours, without a cluster. */
export function ExportedTours() {
  const { view, rest } = route.value;
  return (
    <div class="shell exported">
      <header class="top"><span class="brand"><Icon name="clusters" />Raft, with Kvorum</span><span class="push" /><ThemeButton /></header>
      <main class="main">
        <h1 class="unseen">Learn Raft</h1>
        <Learn rest={view === 'learn' ? rest : []} />
      </main>
    </div>
  );
}

function Dashboard() {
  const { view, rest } = route.value;
  const shown = views[view];
  const View = shown?.view;
  useEffect(() => {
    document.title = `${shown?.title ?? 'Not found'} · Kvorum`;
    window.scrollTo(0, 0);
  }, [shown]);
  useKeys('Everywhere', [
    ...Object.entries(views).map(([name, one]) => ({ key: one.key, text: one.title, run: () => go(name) })),
    { key: 'c', text: 'Clusters', run: () => { isShowingClusters.value = true; } },
    { key: '?', text: 'Keyboard shortcuts', run: () => { isShowingKeys.value = true; } },
  ]);
  return (
    <div class="shell">
      <header class="top">
        <a class="brand where-wide" href={href('cluster')} style={{ color: 'inherit', textDecoration: 'none' }}>
          <Icon name="clusters" />Kvorum
        </a>
        <Navigation view={view} />
        <span class="push" />
        {view !== 'lab' && <WriterMark />}
        <Button look="quiet" icon="down" label={`${ownName() ?? 'Clusters'}: list of clusters (c)`} onClick={() => { isShowingClusters.value = true; }}>
          <span class="own-name cut">{ownName() ?? 'Clusters'}</span>
        </Button>
        <ThemeButton />
        <a class="button quiet square" href={href('manual')} aria-label="Manual (9)" title="Manual (9)"><Icon name="book" /></a>
        <span class="where-wide"><Button look="quiet" icon="keyboard" label="Keyboard shortcuts (?)" onClick={() => { isShowingKeys.value = true; }} /></span>
        {identity.value?.user && <bdi class="own-name cut soft where-wide" title="Current user">{identity.value.user}</bdi>}
        {canLogOut.value && <ActionButton icon="leave" label="Log out" run={leave}><span class="where-wide">Log out</span></ActionButton>}
      </header>
      <main class="main" id="main">
        {shown && <h1 class="unseen">{shown.title}</h1>}
        <VerdictBar />
        {view === 'cluster' && <Welcome />}
        <MissedNotice />
        {View ? <View rest={rest} /> : (
          <Empty title="There is no such page"><p><a href={href('cluster')}>Go to Cluster</a></p></Empty>
        )}
      </main>
      {isShowingKeys.value && <Keys />}
      {isShowingClusters.value && <Clusters onClose={() => { isShowingClusters.value = false; }} />}
      <Toasts />
    </div>
  );
}

async function leave(): Promise<void> {
  if (hasUnsaved() && !await confirmedDiscard('Logging out discards the edits that you have not saved.')) return;
  await leaveTour();
  await logOut();
}

/** A phone shows only the current group's tabs, and a switch between the groups. */
function Navigation({ view }: { view: string }) {
  const current = groups.find((group) => group.names.some((name) => name === view)) ?? groups[0];
  return (
    <>
      <nav class="view-switch" aria-label="Groups of views">
        {groups.map((group) => <a key={group.title} href={href(group.names[0])} aria-current={group === current || undefined}>{group.verb}</a>)}
      </nav>
      <nav class="views" aria-label="Views">
        {groups.map((group) => (
          <div key={group.title} role="group" aria-label={group.title} class={group === current ? '' : 'where-wide'}>
            <span class="where-wide" aria-hidden="true">{group.title}</span>
            {group.names.map((name) => <a key={name} href={href(name)} aria-current={name === view ? 'page' : undefined}>{views[name]?.title}</a>)}
          </div>
        ))}
      </nav>
    </>
  );
}

/** The lab's test writer goes on while somebody looks at what it does to other views. */
function WriterMark() {
  const { lanes, until } = writer.value;
  if (until === null) return null;
  return (
    <Button icon="pause" label={`Stop writing: the Lab's test writer writes to ${lanes.map((lane) => lane.node).join(', ')}`} onClick={stopWriter}>
      <span class="writer-mark">Stop<span class="where-wide">&nbsp;writing</span></span>
    </Button>
  );
}

const nextTheme: Record<Theme, Theme> = { system: 'light', light: 'dark', dark: 'system' };
const themeIcon = { system: 'screen', light: 'sun', dark: 'moon' } as const;
const themeText: Record<Theme, string> = { system: 'system setting', light: 'light', dark: 'dark' };

function ThemeButton() {
  return (
    <Button
      look="quiet" icon={themeIcon[theme.value]} label={`Colours: ${themeText[theme.value]}`}
      onClick={() => { theme.value = nextTheme[theme.value]; }}
    />
  );
}

function Keys() {
  return (
    <Dialog title="Keyboard shortcuts" onClose={() => { isShowingKeys.value = false; }}>
      {[...allKeys()].map((group) => (
        <section class="stack" key={group.title}>
          <h3>{group.title}</h3>
          <dl class="keys">
            {group.keys.map((key) => (
              <>
                <dt><kbd>{keyName(key.key)}</kbd></dt>
                <dd>{key.text}</dd>
              </>
            ))}
          </dl>
        </section>
      ))}
    </Dialog>
  );
}
