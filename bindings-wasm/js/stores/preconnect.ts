// Node's `fetch` discards a new connection whose request was aborted meanwhile. If connecting takes longer than a
// request may, every retry would therefore fail too.

/** The shortest time between two requests, in ms. The earlier one may hang on a silent connection. */
const INTERVAL = 1_000;

/**
 * Returns a function to call after a timeout. It sends `request`, which must change nothing, with time enough to connect.
 * That leaves a connection for a later attempt.
 */
export function preconnector(connectTimeout: number, request: (signal: AbortSignal) => Promise<Response>): () => void {
  let next = 0;
  return () => {
    // A browser has only six connections to a host, and these requests could take them all.
    if (!globalThis.process || performance.now() < next) return;
    next = performance.now() + INTERVAL;
    request(AbortSignal.timeout(connectTimeout))
      .then((response) => response.text())
      .catch(() => {});
  };
}
