import { openQuestion } from './confirm';
import { Button, Dialog } from './parts';

/** Shows the question of `confirmed`. The declining button has the focus, so that a stray Enter changes nothing. */
export function Confirmation() {
  const question = openQuestion.value;
  if (!question) return null;
  const { title, text, yes, no = 'Cancel', answer } = question;
  return (
    <Dialog
      key={question} title={title} role="alertdialog" onClose={() => answer(false)}
      actions={<><Button autofocus onClick={() => answer(false)}>{no}</Button><Button look="danger" onClick={() => answer(true)}>{yes}</Button></>}
    >
      <div class="stack question">{text}</div>
    </Dialog>
  );
}
