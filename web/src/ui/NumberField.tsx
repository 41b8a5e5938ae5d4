import { useState } from 'preact/hooks';
import { Field, type FieldProps } from './parts';

export interface NumberFieldProps extends Omit<FieldProps, 'children'> {
  /** Null while the text is empty or not a number. */
  value: number | null;
  onChange: (value: number | null) => void;
}

/** Keeps the text as it was typed, such as "" or "1.", for as long as it stands for `value`. */
export function NumberField({ value, onChange, ...field }: NumberFieldProps) {
  const [typed, setTyped] = useState('');
  const text = numberOf(typed) === value ? typed : String(value ?? '');
  const change = (next: string) => {
    setTyped(next);
    onChange(numberOf(next));
  };
  return (
    <Field {...field}>
      {(attributes) => <input {...attributes} inputMode="decimal" autocomplete="off" value={text} onInput={(event) => change(event.currentTarget.value)} />}
    </Field>
  );
}

/** Accepts a decimal comma, the only separator on some phones' keypads, unless it could also separate thousands. */
function numberOf(text: string): number | null {
  const number = Number(text.replace(/,(?!\d{3}\s*$)/, '.'));
  return text.trim() !== '' && Number.isFinite(number) ? number : null;
}
