// A store connects at its first request, and that can take longer than a request may. A caller that makes only one
// attempt would then never succeed in a new process, so it repeats the attempt until the connect timeout.
import { sharedByCopies } from "../base/copies.js";
import { whenAborted } from "../base/abort.js";
import { clock } from "./clock.js";
import { LeaseDeniedError, StoreError } from "../base/errors.js";

/** No attempt starts this shortly before the connect timeout, since it might begin a second connect. In ms. */
const MARGIN = 100;

/** The connect timeout of the store, by the error of a request that gave up waiting for its first connect. */
const connectTimeouts = /* @__PURE__ */ sharedByCopies("connectTimeouts", new WeakMap<object, number>());

/** Passes on `waiting`, a request's wait for its store's first connect, which fails when `signal` aborts. */
export function duringFirstConnect<T>(waiting: Promise<T>, signal: AbortSignal, connectTimeout: number): Promise<T> {
  const mark = (error: unknown) => signal.aborted && blameFirstConnect(error, connectTimeout);
  waiting.catch(mark);
  // A driver whose timer is late reports the signal's reason, and not the store's error.
  return waiting.finally(whenAborted(signal, () => mark(signal.reason)));
}

/** Notes that a request has failed with `error` because its store's first connect took its time. */
export function blameFirstConnect(error: unknown, connectTimeout: number): void {
  connectTimeouts.set(Object(error), connectTimeout);
}

/** Makes one attempt, not counting those that time out during the store's first connect. They sent nothing. */
export async function outlastingFirstConnect<T>(attempt: () => Promise<T>): Promise<T> {
  const started = clock.now();
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if ((clock.now() - started) / 1_000 + MARGIN > connectTimeoutOf(error as Error)) throw error;
    }
  }
}

function connectTimeoutOf(error: Error): number {
  const isWrapper = error instanceof StoreError || error instanceof LeaseDeniedError;
  return connectTimeouts.get(error) ?? (isWrapper ? connectTimeoutOf(error.cause as Error) : 0);
}
