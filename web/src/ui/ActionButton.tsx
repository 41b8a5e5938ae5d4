import { useAction, type Action } from './action';
import { confirmed, type Question } from './confirm';
import { Button, type ButtonProps } from './parts';
import { sayError } from './toast';

export interface ActionButtonProps extends Omit<ButtonProps, 'onClick' | 'busy' | 'type'> {
  /** An error that it throws is shown as a toast. */
  run: () => Promise<unknown>;
  /** Asked first. Required for whatever cannot be undone. */
  question?: Question;
  /** Shared with other controls; by default the button has its own. */
  action?: Action;
}

/** A button that is disabled while its work runs, and ignores a double click. */
export function ActionButton({ run, question, action, ...button }: ActionButtonProps) {
  const own = useAction();
  const used = action ?? own;
  const work = async () => { if (!question || await confirmed(question)) await run(); };
  return <Button {...button} busy={used.isBusy} onClick={() => void used.run(work, sayError)} />;
}
