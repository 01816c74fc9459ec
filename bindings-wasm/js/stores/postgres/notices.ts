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
  readonly #watched = new WeakSet<Emitter>();
  #count = 0;

  constructor(client: Emitter, isPool: boolean) {
    if (isPool) client.prependListener?.("acquire", (connection) => this.watch(connection));
    else this.watch(client);
  }

  /** Includes the notices of a further connection. */
  watch(connection: Emitter): void {
    if (this.#watched.has(connection)) return;
    this.#watched.add(connection);
    connection.prependListener?.("notice", ({ routine }) => routine && this.#latest.set(routine, ++this.#count));
  }

  /** Returns a function that lists the routines of the notices that have arrived since this call. */
  record(): () => Uint8Array[] {
    const before = this.#count;
    return () => [...this.#latest].flatMap(([routine, at]) => (at > before ? [new TextEncoder().encode(routine)] : []));
  }
}
