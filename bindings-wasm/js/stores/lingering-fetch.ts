// Node's `fetch` discards a new connection whose request was aborted meanwhile. If connecting takes longer than a
// request may, every retry would therefore fail too.
import { whenAborted } from "../base/abort.js";
import { isNode } from "./builtin.js";
import { hasTimedOut } from "./timeouts.js";

/** As it was at load time, before any fake timers. */
const { setImmediate: nextTurn } = globalThis;

/**
 * Returns a `fetch` that rejects at a timeout, but lets the request go on until `connectTimeout`, so that a later one
 * finds its connection. Only one request lingers at a time, or retries would keep the process alive. Any response ends
 * it, so that an acquire is not sent after its clean-up. The request is reported as possibly executed. This is not used
 * for `http()`, or with the application's own `fetch`.
 */
export function lingeringFetch(connectTimeout: number): typeof fetch {
  if (!isNode() || !nextTurn) return (url, init) => fetch(url, init);
  let endLingering: (() => void) | undefined;
  return (url, init) =>
    new Promise((resolve, reject) => {
      const [signal, own] = [init!.signal!, new AbortController()];
      signal.throwIfAborted();
      const started = performance.now();
      let timer: ReturnType<typeof setTimeout> | undefined;
      const end = () => {
        clearTimeout(timer);
        if (endLingering === end) endLingering = undefined;
        if (signal.aborted) own.abort(signal.reason);
      };
      endLingering ??= end;
      whenAborted(signal, () => {
        reject(signal.reason);
        if (endLingering !== end || !hasTimedOut(signal)) return end();
        timer = setTimeout(end, Math.max(started + connectTimeout - performance.now(), 0));
      });
      // The previous request's connection becomes free only in the next turn of the event loop.
      new Promise((next) => nextTurn(next))
        .then(() => fetch(url, { ...init, signal: own.signal }))
        .then(async (response) => {
          // A connection is reused only after its response was read.
          if (signal.aborted) await response.text();
          endLingering?.();
          resolve(response);
        })
        .catch((error: unknown) => (end(), reject(error)));
    });
}
