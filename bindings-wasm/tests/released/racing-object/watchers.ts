// The waiters of one lock object. Each reads a response that gets a byte for every release or expiry.
//
// A WebSocket would keep a waiter's request running after its client has hung up, until the grant closes the socket.
// The runtime would then cancel the new holder, and the lock would stay taken for its TTL.

/** How long a response lasts, in ms. The object may not learn that a waiter was cancelled. */
const LIFETIME = 30_000;

/** A semaphore's waiter gets one lifetime for every so many slots, so it reopens no more responses at a higher limit. */
const SLOTS_PER_LIFETIME = 8;
const MAX_LIFETIMES = 16;

export class Watchers {
  readonly #writers = new Set<WritableStreamDefaultWriter<Uint8Array>>();
  /** Set while the lock is known to be held, and has waiters. */
  #expiry: ReturnType<typeof setTimeout> | undefined;

  /** Returns the body of a new waiter's response. It is extended for the waiter's `slots` only while the lock is held. */
  add(slots = 1): ReadableStream<Uint8Array> {
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const writer = writable.getWriter();
    const remove = () => {
      clearTimeout(timer);
      if (this.#writers.delete(writer)) writer.close().catch(() => {});
      if (this.#writers.size === 0) this.#forgetExpiry();
    };
    let lifetimes = Math.min(slots / SLOTS_PER_LIFETIME, MAX_LIFETIMES);
    const extendOrRemove = () => {
      if (--lifetimes > 0 && this.#expiry !== undefined) timer = setTimeout(extendOrRemove, LIFETIME);
      else remove();
    };
    let timer = setTimeout(extendOrRemove, LIFETIME);
    this.#writers.add(writer);
    writer.closed.catch(remove);
    return readable;
  }

  /** Notes that the lease ends in `remaining` ms. Each new waiter asks for the lock, which calls this. */
  wakeIn(remaining: number): void {
    this.#forgetExpiry();
    if (this.#writers.size === 0) return;
    // No response lasts longer, and a timer's delay is limited.
    this.#expiry = setTimeout(() => this.wake(), Math.min(remaining, MAX_LIFETIMES * LIFETIME));
  }

  wake(): void {
    this.#forgetExpiry();
    // A waiter that misses this also polls.
    for (const writer of this.#writers) writer.write(Uint8Array.of(10)).catch(() => {});
  }

  #forgetExpiry(): void {
    if (this.#expiry !== undefined) clearTimeout(this.#expiry);
    this.#expiry = undefined;
  }
}
