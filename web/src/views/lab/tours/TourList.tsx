import { finished } from './progress';
import type { Tour } from './tour';
import './tours.css';

/** @param voters Of the cluster that the tours would run on; missing for recordings. */
export function TourList({ tours, linkTo, voters = Infinity }: { tours: readonly Tour[]; linkTo: (tour: Tour) => string; voters?: number }) {
  return (
    <ol class="plain tours">
      {tours.map((tour, index) => {
        const isFinished = finished.value.includes(tour.id);
        return (
          <li key={tour.id}>
            <a href={linkTo(tour)}>
              <span class={`index${isFinished ? ' finished' : ''}`} aria-hidden="true">{isFinished ? '✓' : index + 1}</span>
              <span>
                <b>{tour.title}</b>
                <span class="small soft">{tour.summary}</span>
                {voters < tour.nodesMin && <span class="small soft">Needs {tour.nodesMin} nodes: <code>kvorum up --nodes 5 --lab</code></span>}
              </span>
              <span class="small soft">{isFinished ? 'done' : `${tour.minutes} min`}</span>
            </a>
          </li>
        );
      })}
    </ol>
  );
}
