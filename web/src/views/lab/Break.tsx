import { useEffect, useState } from 'preact/hooks';
import { labStatus } from '../../lab/actions';
import { info } from '../../live';
import type { ClusterState } from '../../recording/cluster';
import { NumberField } from '../../ui/NumberField';
import { Button, Field } from '../../ui/parts';
import { sayError } from '../../ui/toast';
import { byName } from '../cluster/layout';
import { deedAction, doFault } from './deeds';
import { kinds, requestAmount, wrongAmount, type Kind } from './faultKinds';
import { Nodes } from './Nodes';

const spans = [
  { seconds: 0, text: 'until healed' },
  { seconds: 5, text: 'for 5 seconds' },
  { seconds: 30, text: 'for 30 seconds' },
  { seconds: 120, text: 'for 2 minutes' },
  { seconds: 600, text: 'for 10 minutes' },
];

/** One fault, put together as a sentence: what, to whom, how much, how long. */
export function Break({ state }: { state: ClusterState }) {
  const hasOwner = useOwner();
  const names = state.presentNames.sort(byName);
  const [kind, setKind] = useState<Kind>(kinds[0] as Kind);
  const [from, setFrom] = useChosen(names);
  const [to, setTo] = useChosen(names);
  const [nodes, setNodes] = useChosen(names);
  const [isBoth, setBoth] = useState(false);
  const [amount, setAmount] = useState(kind.amount?.usual ?? null);
  const [seconds, setSeconds] = useState(0);
  const [isTried, setTried] = useState(false);

  const onLinks = kind.on === 'links';
  const pairs = from.some((a) => to.some((b) => a !== b));
  const wrongTarget = onLinks ? (pairs ? '' : 'Choose a sender and a different receiver.')
    : nodes.length > 0 ? '' : 'Choose at least one node.';
  const wrong = wrongAmount(kind.amount, amount);
  const isMissing = kind.needsOwner === true && !hasOwner;

  const choose = (name: string) => {
    const next = kinds.find((one) => one.kind === name) ?? kind;
    setKind(next);
    setAmount(next.amount?.usual ?? null);
    setTried(false);
  };
  const submit = (event: Event) => {
    event.preventDefault();
    setTried(wrongTarget !== '');
    if (!wrongTarget && !wrong && !isMissing) void deedAction.run(run, sayError);
  };
  const run = async () => {
    const more = { amount: requestAmount(kind.amount, amount), ...(seconds > 0 && !kind.isOnce && { seconds }) };
    if (!onLinks) {
      await doFault({ kind: kind.kind, nodes, ...more }, `${kind.title.toLowerCase()}: ${nodes.join(', ')}`);
    } else {
      const kindOfLink = kind.kind;
      const ways = isBoth ? [[from, to], [to, from]] as const : [[from, to]] as const;
      for (const [a, b] of ways) {
        // Each sender counts for itself what it loses.
        const senders = kind.kind === 'drop-next' ? a.map((one) => [one]) : [[...a]];
        for (const sender of senders) {
          const receivers = b.filter((one) => sender.length > 1 || one !== sender[0]);
          if (receivers.length === 0) continue;
          await doFault({ kind: kindOfLink, from: sender, to: receivers, ...more }, `${kind.title.toLowerCase()}: ${sender.join(', ')} → ${receivers.join(', ')}`);
        }
      }
    }
  };

  return (
    <form class="stack" onSubmit={submit}>
      <Field label="Fault" hint={kind.hint}>
        {(a) => (
          <select {...a} value={kind.kind} onChange={(event) => choose(event.currentTarget.value)}>
            <optgroup label="On links">{kinds.filter((one) => one.on === 'links').map(option)}</optgroup>
            <optgroup label="On nodes">{kinds.filter((one) => one.on === 'nodes').map(option)}</optgroup>
          </select>
        )}
      </Field>
      {onLinks ? (
        <>
          <div class="field"><span class="label">From</span><Nodes label="From" names={names} chosen={from} onChange={setFrom} /></div>
          <div class="field"><span class="label">To</span><Nodes label="To" names={names} chosen={to} onChange={setTo} /></div>
          <label class="row small"><input type="checkbox" checked={isBoth} onChange={(event) => setBoth(event.currentTarget.checked)} /> in both directions</label>
        </>
      ) : (
        <div class="field"><span class="label">Nodes</span><Nodes label="Nodes" names={names} chosen={nodes} onChange={setNodes} /></div>
      )}
      <div class="pair">
        {kind.amount && (
          <NumberField label={`${kind.amount.label}${kind.amount.unit ? ` (${kind.amount.unit})` : ''}`} wrong={wrong} value={amount} onChange={setAmount} />
        )}
        {!kind.isOnce && (
          <Field label="Duration">
            {(a) => (
              <select {...a} value={seconds} onChange={(event) => setSeconds(Number(event.currentTarget.value))}>
                {spans.map((one) => <option key={one.seconds} value={one.seconds}>{one.text}</option>)}
              </select>
            )}
          </Field>
        )}
      </div>
      <div><Button look="main" type="submit" busy={deedAction.isBusy} disabled={isMissing}>{kind.title}</Button></div>
      {isMissing && <p class="small soft">This fault needs a cluster that was started with <code>kvorum up --lab</code>.</p>}
      {isTried && wrongTarget && <p class="small wrong" role="alert">{wrongTarget}</p>}
    </form>
  );
}

/** A choice of nodes, without those that have left the cluster since. */
function useChosen(names: readonly string[]): [string[], (chosen: string[]) => void] {
  const [chosen, setChosen] = useState<string[]>([]);
  return [chosen.filter((name) => names.includes(name)), setChosen];
}

function option(kind: Kind) {
  return <option key={kind.kind} value={kind.kind}>{kind.title}</option>;
}

/** Whether somebody is there who can kill and pause processes. */
export function useOwner(): boolean {
  const [hasOwner, setOwner] = useState(true);
  const hasLab = info.value?.lab === true;
  useEffect(() => {
    if (hasLab) labStatus().then((status) => setOwner(status.owner), () => {});
  }, [hasLab]);
  return hasOwner;
}
