// Checks connections out of a `pg.Pool`, and gives each to the most urgent request. The pool's own queue would keep a
// renewal behind every acquire, and would serve requests whose callers have given up.
import { Backlog, type Sendable, type Urgency, type Waiting } from "../backlog.js";
import { type PgPool, type Pooled, isFull, sizeOf } from "./pool.js";
import type { SpareConnection } from "./spare-connection.js";

/** @internal */
export class PoolQueue {
  readonly #pool: PgPool;
  readonly #spare: SpareConnection;
  readonly #backlog = new Backlog<Pooled>("PostgreSQL");
  /** The calls of the pool's `connect` that have not ended. */
  #pending = 0;

  constructor(pool: PgPool, spare: SpareConnection) {
    this.#pool = pool;
    this.#spare = spare;
    spare.onIdle = () => this.#useSpare();
  }

  /** Waits for a connection, which the caller must release. */
  checkOut(call: Sendable, urgency: Urgency): Promise<Pooled> {
    return this.#backlog.wait(call, urgency, (waiting) => {
      // An earlier call that is still pending does not do, because its connect may hang.
      if (this.#pending < this.#share()) void this.#connect(waiting);
      if (urgency !== "other") this.#useSpare();
    });
  }

  /** Call it whenever the server has answered a statement. */
  answered(): void {
    this.#backlog.answered();
  }

  /** How many calls may be pending: enough to use the whole pool, and to keep up with the application's queries. */
  #share(): number {
    const ofApplication = Math.max((this.#pool.waitingCount ?? 0) - this.#pending, 0);
    return sizeOf(this.#pool) + ofApplication;
  }

  /** A failure goes to the request that has `caused` the call, or else to the least urgent one. */
  async #connect(caused?: Waiting<Pooled>): Promise<void> {
    this.#pending++;
    try {
      this.#serve(await this.#pool.connect());
    } catch (error) {
      (caused ?? this.#backlog.next("other", "release", "renewal"))?.fail(error);
    }
    this.#pending--;

    while (this.#pending < Math.min(this.#backlog.size, this.#share())) void this.#connect();
    this.#useSpare();
  }

  #serve(client: Pooled): void {
    const waiting = this.#backlog.next("renewal", "release", "other");
    if (waiting) waiting.serve(client);
    else client.release();
  }

  #useSpare(): void {
    const waiting = isFull(this.#pool) && this.#backlog.next("renewal", "release");
    const client = waiting && this.#spare.take();
    if (client) waiting.serve(client);
  }
}
