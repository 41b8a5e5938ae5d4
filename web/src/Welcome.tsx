import { isAdmin } from './auth/session';
import { info, recent } from './live';
import { nodeUrl } from './node';
import { remembered } from './remember';
import { go } from './route';
import { Button } from './ui/parts';
import { say } from './ui/toast';
import { isCreating } from './views/data/Data';
import { recallLive } from './views/time/source';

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
        <Button look="main" icon="play" onClick={() => void watchElection()}>Watch an election</Button>
        <Button onClick={() => { isCreating.value = true; go('data'); }}>Write your first key</Button>
        <a class="button" href={nodeUrl('openapi.json')}>API reference</a>
        <Button look="quiet" icon="close" label="Dismiss the introduction" onClick={() => { isDismissed.value = true; }} />
      </div>
    </section>
  );
}

/** Without a lab, this replays the latest election instead of causing one. */
async function watchElection(): Promise<void> {
  if (info.peek()?.lab && isAdmin.peek()) return go('lab', ['tour', 'election', '1']);
  await recallLive();
  const campaign = [...recent].findLast((event) => event.k === 'state' && event.role === 'candidate');
  if (!campaign) return say('No election is recorded. To cause one safely, start a test cluster with “kvorum up --lab”.');
  go('time', [String(campaign.t)]);
  say('This is the latest election. Step through it with the arrow buttons or keys.');
}
