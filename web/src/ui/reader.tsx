import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { rootUrl } from '../node';

export interface Result<T> {
  found?: T;
  problem?: string;
}

export type Reader<T> = (show: (result: Result<T>) => void, signal: AbortSignal) => Promise<void>;

/** Runs a reader until the view is left or an input changes. */
export function useReader<T>(read: Reader<T>, inputs: unknown[]): Result<T> {
  const [result, setResult] = useState<Result<T>>({});
  useEffect(() => {
    const stop = new AbortController();
    const show = (next: Result<T>) => { if (!stop.signal.aborted) setResult(next); };
    show({});
    read(show, stop.signal).catch((error: Error) => show({ problem: error.message }));
    return () => stop.abort();
  }, [rootUrl.value, ...inputs]);
  return result;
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
