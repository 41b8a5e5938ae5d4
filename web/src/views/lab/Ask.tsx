import { signal } from '@preact/signals';
import { useState } from 'preact/hooks';
import { askable, send, type Answer, type Method } from '../../lab/requests';
import { cluster } from '../../live';
import type { ClusterState } from '../../recording/cluster';
import { timeOfDay } from '../../recording/words';
import { Button, Field } from '../../ui/parts';
import { sayError } from '../../ui/toast';
import { byName } from '../cluster/layout';
import { Nodes } from './Nodes';
import { served, type Served } from './served';

const answersMax = 20;

const answers = signal<readonly { answer: Answer; words: Served }[]>([]);

/** For what a tour asks, too: it stands in the same list. */
export function remember(answer: Answer): Served {
  const words = served(answer, cluster.peek());
  answers.value = [{ answer, words }, ...answers.peek()].slice(0, answersMax);
  return words;
}

const methods: { method: Method; title: string; hint: string }[] = [
  { method: 'put', title: 'Put', hint: 'Writes the value. The answer comes when a majority has it on disk.' },
  { method: 'append', title: 'Append', hint: 'Adds the value to a list of strings.' },
  { method: 'get', title: 'Get', hint: 'Reads the newest value, whichever node is asked.' },
  { method: 'get-local', title: 'Get local', hint: 'Reads what this node has, without asking anybody: works without a majority, but may be old.' },
];

/** A client on the page: one request to one node, and what became of it. */
export function Ask({ state }: { state: ClusterState }) {
  const names = askable(state.presentNames).sort(byName);
  const [method, setMethod] = useState<Method>('put');
  const [key, setKey] = useState('colour');
  const [value, setValue] = useState('teal');
  const [node, setNode] = useState('');
  const [isBusy, setBusy] = useState(false);
  const chosen = names.includes(node) ? node : names[0] ?? '';
  const isWrite = method === 'put' || method === 'append';
  const one = methods.find((each) => each.method === method);
  const run = async () => {
    if (!key || !chosen) return;
    setBusy(true);
    try {
      remember(await send({ node: chosen, method, key, ...(isWrite && { value }) }));
    } catch (error) {
      sayError(error);
    } finally {
      setBusy(false);
    }
  };
  return (
    <>
      <form class="stack" onSubmit={(event) => { event.preventDefault(); void run(); }}>
        <div class="field">
          <div class="nodes wide" role="group" aria-label="Request">
            {methods.map((each) => (
              <button key={each.method} type="button" aria-pressed={each.method === method} onClick={() => setMethod(each.method)}>{each.title}</button>
            ))}
          </div>
          <span class="hint">{one?.hint}</span>
        </div>
        <div class="pair">
          <Field label="Key" wrong={key ? undefined : 'A key has at least one character.'}>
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
          {names.length < state.nodes.size && <span class="hint">Only the node of this page: without a lab, none hands requests on to others. Ask those on their own pages.</span>}
        </div>
        <div><Button look="main" type="submit" disabled={isBusy || !key || !chosen}>{isBusy ? 'Waiting for the answer…' : `${one?.title} on ${chosen}`}</Button></div>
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
  return (
    <ol class="plain answers" aria-label="Answers" aria-live="polite">
      {answers.value.slice(0, max).map(({ answer, words }) => (
        <li key={`${answer.sent} ${answer.request.node} ${answer.ms}`} class={words.fate}>
          <span class="sign" role="img" aria-label={looks[words.fate].name}>{looks[words.fate].sign}</span>
          <div>
            <p class="what">{words.text}</p>
            <p class="small soft">{words.how}</p>
            <p class="small faint">{timeOfDay(answer.sent)} · {answer.request.node} · {answer.ms < 10 ? answer.ms.toFixed(1) : Math.round(answer.ms)} ms{answer.status > 0 && ` · status ${answer.status}`}</p>
          </div>
        </li>
      ))}
    </ol>
  );
}
