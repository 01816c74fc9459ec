// Decides whether the signal of a request has stopped its scheduled job.
//
// A timeout is the usual limit of the wait, and every machine would repeat a job that merely takes longer. So a timeout
// counts only once the aborted signal is read.
import { isTimeout, whenAborted } from "../base/abort.js";

/** Whether each aborted signal counts. */
const verdicts = new WeakMap<AbortSignal, boolean>();

/** Call this before the job begins. Returns a function that ends the watch. @internal */
export function watchForStop(signal: AbortSignal): () => void {
  return whenAborted(signal, () => {
    if (verdicts.has(signal)) return;

    const counts = !isTimeout(signal.reason);
    verdicts.set(signal, counts);
    if (!counts) countOnRead(signal);
  });
}

/** @internal */
export function hasStopped(signal: AbortSignal): boolean {
  return verdicts.get(signal) ?? signal.aborted;
}

/** An aborted signal never changes, so its readers get the same values. */
function countOnRead(signal: AbortSignal): void {
  for (const key of ["aborted", "reason", "throwIfAborted"] as const) {
    const value: unknown = signal[key];
    const get = () => {
      verdicts.set(signal, true);
      return value;
    };
    Reflect.defineProperty(signal, key, { configurable: true, get });
  }
}
