// Decides when a statement may be sent on a `pg.Pool`, so that a locked table keeps no more backends than the pool has.
import { StoreError } from "../../base/errors.js";
import { duringFirstConnect } from "../../runtime/first-connect.js";
import { onAbort } from "../../base/store.js";
import { type Sendable, type Urgency, urgencyOf } from "../backlog.js";
import { timedOut } from "../failures.js";
import { hasTimedOut } from "../timeouts.js";
import { Canceller } from "./cancel.js";
import { PoolQueue } from "./pool-queue.js";
import { type PgPool, type Pooled, isQueryTimeout, pingIdle, queryAndRelease } from "./pool.js";
import { isServerError } from "./server-errors.js";
import type { SpareConnection } from "./spare-connection.js";
import type { TableGate } from "./table-gate.js";
import { connectTimeoutOf } from "./timeouts.js";

type Rows = { rows: object[] };

/** A small pool may use all of its connections, since giving one up would cost it much of its rate. */
const MIN_IN_FLIGHT = 4;

/** @internal */
export class PoolSender {
  readonly #pool: PgPool;
  readonly #spare: SpareConnection;
  readonly #queue: PoolQueue;
  readonly #tables: TableGate;
  readonly #notConnected: (error: unknown) => StoreError;
  readonly #canceller: Canceller;
  #hasConnected = false;
  #inFlight = 0;
  /** The requests that have a connection, and wait for a statement to end. */
  readonly #waiters = new Set<() => void>();

  /** `notConnected` classifies an error of the client library while it connects. */
  constructor(pool: PgPool, spare: SpareConnection, tables: TableGate, notConnected: (error: unknown) => StoreError) {
    this.#pool = pool;
    this.#spare = spare;
    this.#queue = new PoolQueue(pool, spare);
    this.#tables = tables;
    this.#notConnected = notConnected;
    this.#canceller = new Canceller(pool);
  }

  async send(text: string, values: unknown[], timeout: Sendable): Promise<Rows> {
    let hasProbed = false;
    for (;;) {
      if (this.#tables.holdsBack(text)) {
        await this.#tables.pass(text, timeout, (probe, urgency) => this.sendDirectly(probe, [], timeout, urgency));
        hasProbed = true;
      }

      const client = await this.#checkOut(timeout, urgencyOf(timeout));
      while (this.#isFull() && !this.#spare.is(client)) await this.#waitForRoom(client, timeout);

      // Another request may have timed out meanwhile.
      if (!this.#tables.holdsBack(text)) return this.#sendNow(client, text, values, timeout, hasProbed);
      client.release();
    }
  }

  /** Sends a query that does not wait long for a table, such as a probe. */
  async sendDirectly(text: string, values: unknown[], timeout: Sendable, urgency: Urgency): Promise<Rows> {
    return this.#query(await this.#checkOut(timeout, urgency), text, values, timeout);
  }

  async #checkOut(timeout: Sendable, urgency: Urgency): Promise<Pooled> {
    let waiting = this.#queue.checkOut(timeout, urgency);
    if (!this.#hasConnected) waiting = duringFirstConnect(waiting, timeout.signal, connectTimeoutOf(this.#pool));
    const client = await waiting.catch((error: unknown) => {
      throw error instanceof StoreError || isServerError(error) ? error : this.#notConnected(error);
    });
    this.#hasConnected = true;
    this.#canceller.note(client);
    return client;
  }

  /** A statement that cannot be cancelled keeps its backend while its table is locked, and the probe needs one too. */
  #isFull(): boolean {
    const limit = Math.max((this.#pool.options?.max ?? Infinity) - 1, MIN_IN_FLIGHT);
    return this.#inFlight >= limit && !this.#canceller.mayCancel;
  }

  /** Keeps `client`, or the request would have to queue behind the application's queries again. */
  async #waitForRoom(client: Pooled, timeout: Sendable): Promise<void> {
    let wake!: () => void;
    let fail!: (error: unknown) => void;
    let settle!: () => void;
    try {
      await new Promise<void>((resolve, reject) => {
        wake = resolve;
        this.#waiters.add(wake);
        // A pool does not listen while the client is checked out.
        fail = (error) => reject(this.#notConnected(error));
        client.on?.("error", fail);
        settle = onAbort(timeout, () => reject(timedOut("PostgreSQL", false)));
      });
    } catch (error) {
      // The pool removes a client that has failed.
      client.release();
      throw error;
    } finally {
      settle();
      client.off?.("error", fail);
      this.#waiters.delete(wake);
    }
  }

  async #sendNow(
    client: Pooled,
    text: string,
    values: unknown[],
    timeout: Sendable,
    hasProbed: boolean,
  ): Promise<Rows> {
    this.#inFlight++;
    try {
      return await this.#query(client, text, values, timeout);
    } catch (error) {
      if (!hasProbed) this.#tables.failed(text, error);
      throw error;
    } finally {
      this.#inFlight--;
      for (const wake of this.#waiters) wake();
    }
  }

  async #query(client: Pooled, text: string, values: unknown[], timeout: Sendable): Promise<Rows> {
    try {
      const result = await queryAndRelease(client, text, values, timeout, this.#canceller);
      this.#queue.answered();
      return result;
    } catch (error) {
      if (hasTimedOut(timeout.signal) || isQueryTimeout(error)) pingIdle(this.#pool);
      throw error;
    }
  }
}
