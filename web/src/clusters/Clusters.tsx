import { useState } from 'preact/hooks';
import { nodeUrl } from '../node';
import { remembered } from '../remember';
import { go } from '../route';
import { ActionButton } from '../ui/ActionButton';
import { Badge, Button, Dialog, Field } from '../ui/parts';
import { say } from '../ui/toast';
import { isList, merged, withCluster, withList, type NamedCluster, type Problems } from './list';
import './clusters.css';

const clusters = remembered<NamedCluster[]>('clusters', [], isList);
const here = nodeUrl('');

/** The name that this cluster has in the list. */
export function ownName(): string | null {
  return clusters.value.find((one) => one.url === here)?.name ?? null;
}

/** Takes over the list of the page that one came from, and cleans the address. */
export function takeList(): void {
  const known = clusters.peek();
  const all = merged(known, location.hash);
  if (!all) return;
  go('cluster', [], true);
  clusters.value = all;
  const names = all.slice(known.length).map((one) => one.name);
  if (names.length > 0) say(`Added to your clusters: ${names.join(', ')}`);
}

/** The link to a page of another address, which gets to know the list. */
export function linkTo(url: string): string {
  return withList(url, clusters.value);
}

/** The same with the way back. */
function linkAway(url: string): string {
  const back = { name: new URL(here).host, url: here };
  return withList(url, ownName() ? clusters.value : [back, ...clusters.value]);
}

export function Clusters({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState('');
  const [url, setUrl] = useState(ownName() ? '' : here);
  const [problems, setProblems] = useState<Problems>({});
  const add = () => {
    const next = withCluster(clusters.value, name, url);
    if (!Array.isArray(next)) return setProblems(next);
    clusters.value = next;
    setName('');
    setUrl('');
    setProblems({});
  };
  return (
    <Dialog title="Clusters" isUnsaved={name !== '' || (url !== '' && url !== here)} onClose={onClose}>
      {clusters.value.length > 0 ? (
        <ul class="plain cluster-list">
          {clusters.value.map((one) => (
            <li key={one.name}>
              <a href={one.url === here ? here : linkAway(one.url)} aria-current={one.url === here ? 'true' : undefined}>
                <b class="cut">{one.name}</b>
                <span class="cut soft small">{one.url}</span>
              </a>
              {one.url === here && <Badge tone="accent">this one</Badge>}
              <ActionButton
                look="quiet" icon="trash" label={`Remove ${one.name} from the list`}
                question={{ title: `Remove ${one.name} from the list?`, text: <p>This browser forgets {one.url}. The cluster is not changed.</p>, yes: 'Remove' }}
                run={async () => { clusters.value = clusters.value.filter((other) => other !== one); }}
              />
            </li>
          ))}
        </ul>
      ) : <p class="soft">Save your clusters under a name. Each opens in its own dashboard; this page does not connect to them.</p>}
      <form class="cluster-add" onSubmit={(event) => { event.preventDefault(); add(); }}>
        <Field label="Name" wrong={problems.name}>
          {(attributes) => <input {...attributes} value={name} autocomplete="off" placeholder="Staging" onInput={(event) => setName(event.currentTarget.value)} />}
        </Field>
        <Field label="Address of a node" wrong={problems.url}>
          {(attributes) => (
            <input {...attributes} value={url} autocomplete="off" inputMode="url" placeholder="http://127.0.0.1:2379" onInput={(event) => setUrl(event.currentTarget.value)} />
          )}
        </Field>
        <Button type="submit" icon="plus">Add</Button>
      </form>
      <p class="small faint">The list is saved in this browser, and passed to any cluster that you open from it.</p>
    </Dialog>
  );
}
