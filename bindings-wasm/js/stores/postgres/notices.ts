// Collects the server's notices, from which the dialect tells a commit that was not replicated.

/** A `Client` of `pg` emits `notice`, and a `Pool` emits `acquire` with each client that it lends. */
interface Emitter {
  prependListener?(event: string, listener: (value: any) => void): unknown;
}

/**
 * The notices of a client, or of all connections of a pool: `pool.query` does not say which one it used. Nothing is
 * recorded for a client that emits none.
 * @internal
 */
export class NoticeLog {
  /** For each routine of the server, the number of its latest notice. */
  readonly #latest = new Map<string, number>();
  #count = 0;

  constructor(client: Emitter, isPool: boolean) {
    const watched = new WeakSet<Emitter>();
    const watch = (connection: Emitter) => {
      if (watched.has(connection)) return;
      watched.add(connection);
      connection.prependListener?.("notice", ({ routine }) => routine && this.#latest.set(routine, ++this.#count));
    };
    if (isPool) client.prependListener?.("acquire", watch);
    else watch(client);
  }

  /** Returns a function that lists the routines of the notices that have arrived since this call. */
  record(): () => Uint8Array[] {
    const before = this.#count;
    return () => [...this.#latest].flatMap(([routine, at]) => (at > before ? [new TextEncoder().encode(routine)] : []));
  }
}
