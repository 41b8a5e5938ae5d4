import { Field } from '../../ui/parts';
import { keyOfName, turnedName, type Name } from './edit';

/** The name of a new key, as text or in hexadecimal. */
export function KeyField({ name, onName, wrong, isReadOnly }: { name: Name; onName: (name: Name) => void; wrong: string; isReadOnly: boolean }) {
  const other = turnedName(name);
  const hint = !name.isHex ? 'Any text; slashes create folders.'
    : `Two digits for each byte; 2f is a slash.${other === null && keyOfName(name) !== null ? ' These bytes cannot be typed as text.' : ''}`;
  return (
    <div class="key-field">
      <Field label="Key" wrong={wrong} hint={hint}>
        {(field) => (
          <input
            {...field} value={name.text} readOnly={isReadOnly} spellcheck={false} autocomplete="off" autocapitalize="off" autofocus
            onInput={(event) => onName({ ...name, text: event.currentTarget.value })}
          />
        )}
      </Field>
      <label class="small soft">
        <input type="checkbox" checked={name.isHex} disabled={other === null} onChange={() => onName(other ?? name)} /> in hexadecimal
      </label>
    </div>
  );
}
