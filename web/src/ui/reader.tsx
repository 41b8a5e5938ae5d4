import type { ComponentChildren } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { isAdmitted } from '../auth/session';
import { rootUrl } from '../node';

export interface Result<T> {
  found?: T;
  problem?: string;
  /** What the reader threw. */
  error?: unknown;
}

export type Reader<T> = (show: (result: Result<T>) => void, signal: AbortSignal) => Promise<void>;

/**
 * Runs a reader until the view is left or an input changes. It never returns the result of other inputs, and a failure
 * replaces what was found. A new `turn` reads again, and keeps the result until then.
 */
export function useReader<T>(read: Reader<T>, inputs: unknown[], turn?: unknown): Result<T> & { isLoading: boolean } {
  const subject = useMemo(() => ({}), [rootUrl.value, ...inputs]);
  const attempt = useMemo(() => ({}), [subject, turn, isAdmitted.value]);
  const [last, setLast] = useState<{ subject: object; attempt: object; result: Result<T> } | null>(null);
  useEffect(() => {
    const stop = new AbortController();
    const show = (result: Result<T>) => { if (!stop.signal.aborted) setLast({ subject, attempt, result }); };
    read(show, stop.signal).catch((error: Error) => show({ problem: error.message, error }));
    return () => stop.abort();
  }, [attempt]);
  return { ...last?.subject === subject && last.result, isLoading: last?.attempt !== attempt };
}

/** `useReader` for a single request. */
export function useLoaded<T>(load: (signal: AbortSignal) => Promise<T>, inputs: unknown[], turn?: unknown) {
  return useReader<T>(async (show, signal) => show({ found: await load(signal) }), inputs, turn);
}

export function Panel<T>({ title, result, tools, children }: { title: string; result: Result<T>; tools?: ComponentChildren; children: (found: T) => ComponentChildren }) {
  return (
    <section class="panel">
      <header><h2>{title}</h2><span class="push" />{tools}</header>
      {result.problem ? <p class="trouble" role="alert">{result.problem}</p>
        : result.found ? <div class="stack">{children(result.found)}</div>
        : <p class="faint">Loading…</p>}
    </section>
  );
}
