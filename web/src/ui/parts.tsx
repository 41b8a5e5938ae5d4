import type { ComponentChildren, TargetedKeyboardEvent } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import './parts.css';
import { Icon, type IconName } from './icons';
import { confirmedDiscard, useUnsaved } from './unsaved';

export interface ButtonProps {
  children?: ComponentChildren;
  icon?: IconName;
  /** Needed when there is only an icon; shown as a tooltip, too. */
  label?: string;
  look?: 'main' | 'danger' | 'quiet';
  type?: 'button' | 'submit';
  disabled?: boolean;
  /** Disabled while its action runs, without losing the focus. */
  busy?: boolean;
  autofocus?: boolean;
  /** For buttons that stay down. */
  pressed?: boolean;
  onClick?: (event: MouseEvent) => void;
}

export function Button({ children, icon, label, look, type = 'button', disabled, busy, autofocus, pressed, onClick }: ButtonProps) {
  const name = ['button', look, children === undefined && 'square'].filter(Boolean).join(' ');
  // A button that runs an action also ignores a double click that is slower than the action's pause.
  const isIgnored = (event: MouseEvent) => busy !== undefined && (busy || event.detail === 2);
  return (
    <button
      class={name} type={type} disabled={disabled} aria-disabled={busy || undefined} autofocus={autofocus} aria-pressed={pressed}
      aria-label={label} title={label} onClick={(event) => isIgnored(event) ? event.preventDefault() : onClick?.(event)}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

export type Tone = 'good' | 'warn' | 'bad' | 'accent';

export function Badge({ tone, children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone ?? ''}`}>{children}</span>;
}

export interface DialogProps {
  title: ComponentChildren;
  children: ComponentChildren;
  /** Buttons; without any there is the cross. */
  actions?: ComponentChildren;
  onClose: () => void;
  /** Makes a form of it: Enter submits. */
  onSubmit?: (form: FormData) => void;
  /** Whether closing would lose input. With `onSubmit`, the default is whether a text field has been changed. */
  isUnsaved?: boolean;
  role?: 'alertdialog';
}

/** Open while it is rendered. The browser keeps the focus inside and gives it back. It asks before it loses input. */
export function Dialog({ title, children, actions, onClose, onSubmit, isUnsaved, role }: DialogProps) {
  const element = useModal();
  const id = useId();
  const [isChanged, setChanged] = useState(false);
  const mustAsk = isUnsaved ?? isChanged;
  useUnsaved(mustAsk, onClose);
  const close = async () => { if (!mustAsk || await confirmedDiscard()) onClose(); };
  // A drag between the content and the backdrop also ends in a click on the dialog element.
  const isBackdropClick = useRef(false);
  const inside = (
    <>
      <header>
        <h2 id={id}>{title}</h2>
        <span class="push" />
        <Button look="quiet" icon="close" label="Close" onClick={() => void close()} />
      </header>
      {children}
      {actions && <footer>{actions}</footer>}
    </>
  );
  return (
    <dialog
      class="dialog" ref={element} role={role} aria-labelledby={id}
      onCancel={(event) => {
        if (event.target !== element.current) return; // A cancelled file chooser.
        event.preventDefault();
        void close();
      }}
      onPointerDown={(event) => { isBackdropClick.current = isOnBackdrop(event); }}
      onPointerUp={(event) => { isBackdropClick.current &&= isOnBackdrop(event); }}
      onClick={(event) => { if (event.target === element.current && isBackdropClick.current) void close(); }}
    >
      {onSubmit
        ? (
          <form
            onInput={(event) => setChanged(hasChangedText(event.currentTarget))}
            onSubmit={(event) => { event.preventDefault(); onSubmit(new FormData(event.currentTarget)); }}
          >
            {inside}
          </form>
        )
        : <div class="inside">{inside}</div>}
    </dialog>
  );
}

/** Keeps a `dialog` element open as a modal while it is rendered. */
export function useModal() {
  const element = useRef<HTMLDialogElement>(null);
  // A layout effect, so that the next keystroke already reaches the dialog.
  useLayoutEffect(() => {
    const dialog = element.current as HTMLDialogElement;
    const before = document.activeElement as HTMLElement | null;
    // Browsers close a dialog on a repeated Esc even if its cancel event is prevented, so Esc is handled here.
    const escape = (event: KeyboardEvent) => {
      if (event.key !== 'Escape' || event.defaultPrevented || event.isComposing) return;
      event.preventDefault();
      if (!event.repeat) dialog.dispatchEvent(new Event('cancel', { cancelable: true }));
    };
    const open = () => dialog.showModal();
    dialog.addEventListener('keydown', escape);
    dialog.addEventListener('close', open);
    open();
    return () => {
      dialog.removeEventListener('close', open);
      dialog.close();
      before?.focus?.();
    };
  }, []);
  return element;
}

/** The dialog's own scroll bar has the same target as its backdrop. */
function isOnBackdrop({ target, currentTarget, clientX: x, clientY: y }: PointerEvent): boolean {
  const box = (currentTarget as Element).getBoundingClientRect();
  return target === currentTarget && (x < box.left || x > box.right || y < box.top || y > box.bottom);
}

function hasChangedText(form: HTMLFormElement): boolean {
  return [...form.querySelectorAll<HTMLInputElement>('input:not([type=checkbox], [type=radio]), textarea')].some((field) => field.value !== field.defaultValue);
}

export interface FieldProps {
  label: string;
  hint?: ComponentChildren;
  /** What is wrong with the input, in words. */
  wrong?: string;
  children: (attributes: { id: string; class: string; 'aria-invalid'?: boolean; 'aria-describedby'?: string }) => ComponentChildren;
}

/** `<Field label="Key">{(a) => <input {...a} value={…} />}</Field>` */
export function Field({ label, hint, wrong, children }: FieldProps) {
  const id = useId();
  const more = wrong || hint ? `${id}-more` : undefined;
  return (
    <div class="field">
      <label class="label" for={id}>{label}</label>
      {children({ id, class: 'input', 'aria-invalid': wrong ? true : undefined, 'aria-describedby': more })}
      {wrong ? <span class="wrong" id={more} role="alert">{wrong}</span> : hint && <span class="hint" id={more}>{hint}</span>}
    </div>
  );
}

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  isNumber?: boolean;
}

export function Table<T>({ caption, columns, rows, keyOf }: {
  caption: string; columns: Column<T>[]; rows: readonly T[]; keyOf: (row: T) => string;
}) {
  return (
    <div class="scroll" tabIndex={0} role="region" aria-label={caption}>
      <table class="table">
        <caption class="unseen">{caption}</caption>
        <thead>
          <tr>{columns.map((one) => <th key={one.title} scope="col" class={one.isNumber ? 'number' : ''}>{one.title}</th>)}</tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((one) => <td key={one.title} class={one.isNumber ? 'number' : ''}>{one.cell(row)}</td>)}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Tabs inside a view; the views themselves are links. Arrows move, as people expect of tabs. */
export function Tabs<T extends string>({ label, tabs, value, onChange }: {
  label: string; tabs: readonly { value: T; text: ComponentChildren }[]; value: T; onChange: (value: T) => void;
}) {
  const move = (event: TargetedKeyboardEvent<HTMLElement>) => {
    const step = event.key === 'ArrowRight' ? 1 : event.key === 'ArrowLeft' ? -1 : 0;
    if (step === 0) return;
    const next = (tabs.findIndex((tab) => tab.value === value) + step + tabs.length) % tabs.length;
    onChange((tabs[next] as { value: T }).value);
    (event.currentTarget.children[next] as HTMLElement).focus();
    event.preventDefault();
  };
  return (
    <div class="tabs" role="tablist" aria-label={label} onKeyDown={move}>
      {tabs.map((tab) => (
        <button
          key={tab.value} type="button" role="tab" aria-selected={tab.value === value} tabIndex={tab.value === value ? 0 : -1}
          onClick={() => onChange(tab.value)}
        >
          {tab.text}
        </button>
      ))}
    </div>
  );
}

/** What stands where there is nothing yet: what would be here, and how to get it. */
export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <h2>{title}</h2>
      {children}
    </div>
  );
}
