import { count } from '../../recording/words';
import { Button } from '../../ui/parts';
import { DiffView } from './DiffView';
import { isEqual, type Found } from './store';
import { ValueView } from './ValueView';

export interface ConflictProps {
  /** What is there now; its entry is null when the key was deleted. */
  theirs: Found;
  mine: Uint8Array;
  /** The person meant to make a new key. */
  wasNew: boolean;
  isBusy: boolean;
  onOver: () => void;
  onTake: () => void;
  onEdit: () => void;
}

/** Somebody was faster: shows both versions, and lets the person decide. */
export function Conflict({ theirs, mine, wasNew, isBusy, onOver, onTake, onEdit }: ConflictProps) {
  const { entry } = theirs;
  const title = wasNew && entry ? 'This key already exists' : entry ? 'This key changed while you were editing' : 'This key was deleted while you were editing';
  return (
    <div class="conflict stack">
      <div class="trouble" role="alert">
        <strong>{title}</strong>
        <p>
          {entry ? `It was last written at revision ${count(entry.modRevision)}. ` : ''}
          {entry && isEqual(entry.value, mine) ? 'It already has your value, and nothing was written now.' : 'Your change has not been saved.'}
          {entry && entry.lease !== '0' && ' It has a lease, and ends with it even if you overwrite it.'}
        </p>
      </div>
      {entry
        ? (
          <>
            <h3>From theirs (−) to yours (+)</h3>
            <DiffView before={entry.value} after={mine} label="From their version to yours" />
          </>
        )
        : <><h3>Yours</h3><ValueView value={mine} /></>}
      <footer class="row">
        <Button look="danger" busy={isBusy} onClick={onOver}>{entry ? 'Overwrite with mine' : 'Recreate it with my value'}</Button>
        <Button busy={isBusy} onClick={onTake}>{entry ? 'Keep theirs' : 'Leave it deleted'}</Button>
        <Button look="quiet" busy={isBusy} onClick={onEdit}>Keep editing</Button>
      </footer>
    </div>
  );
}
