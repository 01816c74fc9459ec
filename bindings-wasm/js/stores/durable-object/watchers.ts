// The waiters of one lock object. Each reads a response that gets a byte for every release.
//
// A WebSocket would keep a waiter's request running after its client has hung up, until the grant closes the socket.
// The runtime would then cancel the new holder, and the lock would stay taken for its TTL.

/** How long a response lasts, in ms. The object may not learn that a waiter was cancelled. */
const LIFETIME = 30_000;

export class Watchers {
  readonly #writers = new Set<WritableStreamDefaultWriter<Uint8Array>>();

  /** Returns the body of a new waiter's response. */
  add(): ReadableStream<Uint8Array> {
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const writer = writable.getWriter();
    const remove = () => {
      clearTimeout(timer);
      if (this.#writers.delete(writer)) writer.close().catch(() => {});
    };
    const timer = setTimeout(remove, LIFETIME);
    this.#writers.add(writer);
    writer.closed.catch(remove);
    return readable;
  }

  wake(): void {
    // A waiter that misses this also polls.
    for (const writer of this.#writers) writer.write(Uint8Array.of(10)).catch(() => {});
  }
}
