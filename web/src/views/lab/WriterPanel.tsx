import { useState } from 'preact/hooks';
import { useKeys } from '../../keys';
import { askable } from '../../lab/requests';
import type { ClusterState } from '../../recording/cluster';
import { ActionButton } from '../../ui/ActionButton';
import { byName } from '../cluster/layout';
import { Nodes } from './Nodes';
import { Strip } from './Strip';
import { lanesMax, rates, startWriter, stopWriter, writer } from './writer';

/** Somebody who needs the cluster: writes all the time, and shows when it could not. */
export function WriterPanel({ state }: { state: ClusterState }) {
  const { lanes, rate, until } = writer.value;
  const names = askable(state.presentNames).sort(byName);
  const [chosen, setChosen] = useState<string[]>(() => lanes.length > 0 ? lanes.map((lane) => lane.node) : []);
  const isRunning = until !== null;
  const nodes = (isRunning ? lanes.map((lane) => lane.node) : chosen).filter((name) => names.includes(name));
  const effective = nodes.length > 0 ? nodes : names.slice(0, 1);
  const choose = (next: string[]) => {
    setChosen(next);
    if (isRunning && next.length > 0) startWriter([...next].sort(byName));
  };
  const toggle = () => isRunning ? stopWriter() : startWriter([...effective].sort(byName));
  useKeys('Test writer', [{ key: 'w', text: 'Start or stop writing', run: toggle }]);
  return (
    <section class="panel writer" aria-label="Test writer">
      <header>
        <h2>Test writer</h2>
        <ActionButton look={isRunning ? undefined : 'main'} icon={isRunning ? 'pause' : 'play'} run={async () => toggle()}>{isRunning ? 'Stop' : 'Write'}</ActionButton>
        <span class="small soft">to</span>
        <Nodes label={`Nodes to write to, at most ${lanesMax}`} names={names} chosen={effective} onChange={choose} max={lanesMax} />
        {names.length < state.present.length && <span class="small faint">only: other nodes require access to the lab</span>}
        <label class="small soft row">
          <select class="input" value={rate} aria-label="Writes per second" onChange={(event) => {
            writer.value = { ...writer.value, rate: Number(event.currentTarget.value) };
          }}>
            {rates.map((one) => <option key={one} value={one}>{one} a second</option>)}
          </select>
        </label>
        <span class="push" />
        <ul class="plain strip-legend small" aria-label="Colours">
          <li class="written">written</li>
          <li class="refused">refused</li>
          <li class="unknown">unknown</li>
        </ul>
      </header>
      {lanes.length > 0
        ? <ol class="plain">{lanes.map((lane) => <Strip key={lane.node} lane={lane} isRunning={isRunning} />)}</ol>
        : <p class="soft small">Writes continuously while you inject faults, and shows which writes were refused or got no response.</p>}
    </section>
  );
}
