// Helpers for tests of stores. They run in every runtime.

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Store options that drop the warnings about a test server's settings. */
export const quiet = { onWarning() {} };

/** Waits for a condition, for at most `seconds`. */
export async function until(condition, seconds = 30) {
  for (let tries = 0; !(await condition()); tries++) {
    if (tries === seconds * 50) throw new Error(`timed out: ${condition}`);
    await sleep(20);
  }
}

export function deferred() {
  const parts = {};
  parts.promise = new Promise((resolve) => (parts.resolve = resolve));
  return parts;
}

/**
 * Returns the store with `around(request, send, lock)` in front of each request, on a RedLock to each node. `onHint` is
 * called for each wake-up.
 */
export function intercepted(store, around, onHint = () => {}) {
  const counting = (hint) => () => (onHint(), hint());
  const pass = (call, ask) => {
    const { lock, request, signal, finished } = call;
    return around(request, () => ask({ lock, request, signal, finished, hint: counting(call.hint) }), lock);
  };
  const { quorum } = store;
  return {
    ...store,
    ask: (call) => pass(call, store.ask),
    quorum: quorum && {
      ...quorum,
      ask: (node, call) => pass(call, (copy) => quorum.ask(node, copy)),
      watch: (lock, hint, signal) => quorum.watch(lock, counting(hint), signal),
    },
  };
}

/** Whether a request asks for a lock. */
export const asksForLock = ({ kind }) => ["acquire", "enqueue", "lock"].includes(kind);
