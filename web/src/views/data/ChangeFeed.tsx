import { count } from '../../recording/words';
import { Badge } from '../../ui/parts';
import { bytesOf, fromBase64, type Key } from './bytes';
import type { Change } from './changes';
import { KeyName } from './KeyName';
import { glimpse } from './value';
import type { WatchState } from './watch';

/** Characters of base64 that are decoded for a line; a multiple of four. */
export const glimpsed = 480;

/** What changes under the prefix, the newest first. */
export function ChangeFeed({ state, changes, prefix, linkTo }: { state: WatchState; changes: Change[]; prefix: Key; linkTo: (key: Key) => string }) {
  return (
    <section class="panel key-panel feed" aria-label="Changes">
      <header>
        <h2>Changes</h2>
        {state.is === 'live' ? <Badge tone="good">live</Badge> : <Badge tone="warn">{state.is === 'ended' ? 'ended' : 'connecting'}</Badge>}
      </header>
      {state.is === 'ended' && <p class="trouble" role="alert">{state.why}</p>}
      {changes.length === 0 && state.is !== 'ended' && (
        <p class="faint">{prefix ? <>Waiting for changes to keys with the prefix <KeyName name={prefix} />.</> : 'Waiting for changes to any key.'}</p>
      )}
      <ol class="plain">
        {changes.map((change) => (
          <li key={`${change.revision} ${change.key}`}>
            <span class="faint small">{count(change.revision)}</span>
            <a class="cut" href={linkTo(change.key)}><KeyName name={change.key} /></a>
            <span class="cut soft">{change.isDelete ? <b>deleted</b> : glimpse(bytesOf(fromBase64(change.value.slice(0, glimpsed))), 100)}</span>
          </li>
        ))}
      </ol>
    </section>
  );
}
