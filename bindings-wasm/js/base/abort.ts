// Listens to signals that many requests may share. Node warns about more than ten listeners on one.

const listeners = new WeakMap<AbortSignal, { all: Set<() => void>; dispatch(): void }>();

/** Whether `reason` is that of `AbortSignal.timeout`. */
export function isTimeout(reason: unknown): boolean {
  return (reason as Error | null)?.name === "TimeoutError";
}

/** Calls `listener` when `signal` aborts, or now if it has. Returns a function that removes it. */
export function whenAborted(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal?.aborted) listener();
  if (!signal || signal.aborted) return () => {};
  let shared = listeners.get(signal);
  if (!shared) {
    const all = new Set<() => void>();
    listeners.set(signal, (shared = { all, dispatch: () => all.forEach((one) => one()) }));
  }
  const { all, dispatch } = shared;
  if (all.size === 0) signal.addEventListener("abort", dispatch);
  all.add(listener);
  return () => {
    if (all.delete(listener) && all.size === 0) signal.removeEventListener("abort", dispatch);
  };
}
