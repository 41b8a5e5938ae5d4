import { isAdmin } from './auth/session';
import { info } from './live';
import { remembered } from './remember';
import { go, href } from './route';
import { Button } from './ui/parts';
import { isCreating } from './views/data/Data';

const isDismissed = remembered('welcome.dismissed', false, (value) => typeof value === 'boolean');

/** Introduces the dashboard until it is dismissed. */
export function Welcome() {
  if (isDismissed.value) return null;
  return (
    <section class="panel welcome" aria-label="Welcome">
      <p>
        <strong>Kvorum {info.value?.version.split('+')[0]}</strong> is a replicated key-value store. Its nodes use the Raft algorithm to
        elect a leader and agree on every write, so it keeps working while a majority of them is up.
      </p>
      <div class="row">
        <Button look="main" icon="play" onClick={watchElection}>Watch an election</Button>
        <Button onClick={() => { isCreating.value = true; go('data'); }}>Write your first key</Button>
        <a class="button" href={href('manual')}>Read the manual</a>
        <Button look="quiet" icon="close" label="Dismiss the introduction" onClick={() => { isDismissed.value = true; }} />
      </div>
    </section>
  );
}

function watchElection(): void {
  if (info.peek()?.lab && isAdmin.peek()) go('lab', ['tour', 'election', '1']);
  else go('learn', ['election', '1']);
}
