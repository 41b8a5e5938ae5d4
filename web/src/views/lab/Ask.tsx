import { signal } from '@preact/signals';
import { useState } from 'preact/hooks';
import { askable, send, type Answer, type Method } from '../../lab/requests';
import { cluster } from '../../live';
import type { ClusterState } from '../../recording/cluster';
import { timeOfDay } from '../../recording/words';
import { useAction } from '../../ui/action';
import { Button, Field } from '../../ui/parts';
import { sayError } from '../../ui/toast';
import { byName } from '../cluster/layout';
import { Nodes } from './Nodes';
import { served, type Served } from './served';

const answersMax = 20;

type Responses = readonly { answer: Answer; words: Served }[];

const latest = signal<Responses>([]);

/** For what a tour asks, too: it stands in the same list. */
export function remember(answer: Answer): Served {
  const words = served(answer, cluster.peek());
  latest.value = [{ answer, words }, ...latest.peek()].slice(0, answersMax);
  return words;
}

const methods: { method: Method; title: string; hint: string }[] = [
  { method: 'put', title: 'Put', hint: 'Writes the value. The response comes once a majority has it on disk.' },
  { method: 'append', title: 'Append', hint: 'Adds the value to a list of strings.' },
  { method: 'get', title: 'Get', hint: 'A linearizable read: the latest value, on any node.' },
  { method: 'get-local', title: 'Get local', hint: 'Reads this node’s own copy. It needs no majority, but may be stale.' },
];

/** A client on the page: one request to one node, and what became of it. */
export function Ask({ state }: { state: ClusterState }) {
  const names = askable(state.presentNames).sort(byName);
  const [method, setMethod] = useState<Method>('put');
  const [key, setKey] = useState('colour');
  const [value, setValue] = useState('teal');
  const [node, setNode] = useState('');
  const action = useAction();
  const [isWaiting, setWaiting] = useState(false);
  const chosen = names.includes(node) ? node : names[0] ?? '';
  const isWrite = method === 'put' || method === 'append';
  const one = methods.find((each) => each.method === method);
  const run = async () => {
    if (!key || !chosen) return;
    setWaiting(true);
    remember(await send({ node: chosen, method, key, ...(isWrite && { value }) }).finally(() => setWaiting(false)));
  };
  return (
    <>
      <form class="stack" onSubmit={(event) => { event.preventDefault(); void action.run(run, sayError); }}>
        <div class="field">
          <div class="nodes wide" role="group" aria-label="Request">
            {methods.map((each) => (
              <button key={each.method} type="button" aria-pressed={each.method === method} onClick={() => setMethod(each.method)}>{each.title}</button>
            ))}
          </div>
          <span class="hint">{one?.hint}</span>
        </div>
        <div class="pair">
          <Field label="Key" wrong={key ? undefined : 'Enter a key.'}>
            {(a) => <input {...a} value={key} spellcheck={false} autocomplete="off" onInput={(event) => setKey(event.currentTarget.value)} />}
          </Field>
          {isWrite && (
            <Field label="Value">
              {(a) => <input {...a} value={value} spellcheck={false} autocomplete="off" onInput={(event) => setValue(event.currentTarget.value)} />}
            </Field>
          )}
        </div>
        <div class="field">
          <span class="label">On node</span>
          <Nodes label="On node" names={names} chosen={[chosen]} onChange={([name]) => setNode(name ?? '')} isSingle />
          {names.length < state.present.length && <span class="hint">Without a lab, requests go only to the node that serves this page.</span>}
        </div>
        <div class="row">
          <Button look="main" type="submit" busy={action.isBusy} disabled={!key || !chosen}>{one?.title} on {chosen}</Button>
          {isWaiting && <span class="small soft">Waiting for the response…</span>}
        </div>
      </form>
      <Answers />
    </>
  );
}

const looks: Record<Served['fate'], { sign: string; name: string }> = {
  written: { sign: '✓', name: 'written' }, read: { sign: '✓', name: 'read' }, missing: { sign: '–', name: 'missing' },
  refused: { sign: '✕', name: 'refused' }, unknown: { sign: '?', name: 'unknown' },
};

export function Answers({ max = answersMax }: { max?: number }) {
  return <AnswerList answers={latest.value.slice(0, max)} clock={timeOfDay} />;
}

export function AnswerList({ answers, clock }: { answers: Responses; clock: (t: number) => string }) {
  return (
    <ol class="plain answers" aria-label="Responses" aria-live="polite">
      {answers.map(({ answer, words }) => (
        <li key={`${answer.sent} ${answer.request.node} ${answer.ms}`} class={words.fate}>
          <span class="sign" role="img" aria-label={looks[words.fate].name}>{looks[words.fate].sign}</span>
          <div>
            <p class="what">{words.text}</p>
            <p class="small soft">{words.how}</p>
            <p class="small faint">{clock(answer.sent)} · {answer.request.node} · {answer.ms < 10 ? answer.ms.toFixed(1) : Math.round(answer.ms)} ms{answer.status > 0 && ` · status ${answer.status}`}</p>
          </div>
        </li>
      ))}
    </ol>
  );
}
