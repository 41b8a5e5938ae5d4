import { useEffect, useState } from 'preact/hooks';
import { href } from '../../route';
import { Empty } from '../../ui/parts';
import { bugTours, tours } from '../lab/tours/all';
import type { Tour } from '../lab/tours/tour';
import { TourList } from '../lab/tours/TourList';
import type { Loaded } from './load';
import { RecordedTour } from './RecordedTour';
import { takes, type Take } from './scenes';
import { loadTake } from './source';
import './learn.css';

/** `#/learn`, `#/learn/<take>/<step>` */
export function Learn({ rest: [id, step] }: { rest: string[] }) {
  const take = takes.find((one) => one.id === id);
  useEffect(() => window.scrollTo(0, 0), [id]);
  if (!id) return <Contents />;
  if (!take) return <Empty title="There is no such tour"><p><a href={href('learn')}>All tours</a></p></Empty>;
  return <Opened key={id} take={take} at={Math.max(0, Math.min(Math.floor(Number(step)) - 1 || 0, take.tour.steps.length))} />;
}

function Opened({ take, at }: { take: Take; at: number }) {
  const [loaded, setLoaded] = useState<Loaded | Error | null>(null);
  useEffect(() => { loadTake(take).then(setLoaded, setLoaded); }, [take]);
  if (!loaded) return <p class="empty" role="status">Loading the recording…</p>;
  if (!(loaded instanceof Error)) return <RecordedTour loaded={loaded} at={at} />;
  return <Empty title="This tour cannot be played"><p role="alert">{loaded.message}</p><p><a href={href('learn')}>All tours</a></p></Empty>;
}

const linkTo = (tour: Tour) => href('learn', tour.id, '1');

function Contents() {
  return (
    <div class="learn">
      <section class="panel stack" aria-label="How Raft works">
        <h2>How Raft works</h2>
        <p class="soft">
          Raft lets several nodes agree on one log of writes while some of them fail. These tours are recordings of Kvorum’s own
          code in its simulator. With <code>kvorum up --nodes 5 --lab</code> they also run on a real cluster, in the Lab.
        </p>
        <TourList tours={tours} linkTo={linkTo} />
      </section>
      <section class="panel stack" aria-label="Classic Raft mistakes">
        <h2>Classic Raft mistakes</h2>
        <p class="soft">Kvorum guards against each of these. Each is recorded twice under the same faults: with its safeguard, and in a test build without it.</p>
        <TourList tours={bugTours} linkTo={linkTo} />
      </section>
    </div>
  );
}
