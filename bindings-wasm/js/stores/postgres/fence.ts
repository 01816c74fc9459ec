import { instanceTag } from "../../base/instance-tag.js";
import { type ReadToken, staleToken } from "../../wasm/fence.js";
import type { Micros, Token } from "../../base/vocabulary.js";
import type { PostgresRead } from "../../generated/types.js";
import { checkResource } from "../resource.js";
import { type Database, type PostgresClient, databaseOf } from "./database.js";
import type { PostgresJs } from "./postgres-js.js";
import { waitingForRow } from "./row-wait.js";

/**
 * Fences writes to data in PostgreSQL. The fence's row stays locked until the transaction ends, so no newer holder can
 * be installed between the check and the commit. It needs the tables that a store's `init()` creates.
 */
export class PostgresFence {
  readonly #resource: string;

  constructor(resource: string) {
    this.#resource = checkResource(resource);
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "PostgresFence");
  }

  /**
   * Raises the fence to a new holder's token. Call it before the first read, on a pool or in a transaction. It waits
   * for admitted writes to commit. Throws `StaleTokenError`.
   */
  async install(client: PostgresClient | PostgresJs, token: Token): Promise<void> {
    const database = databaseOf(client);
    await waitingForRow(database, (query, timeout) => this.#raise(database, token, query, timeout));
  }

  /** Checks that the writes of the client's open transaction are allowed. After `StaleTokenError`, roll it back. */
  async admit(transaction: PostgresClient | PostgresJs, token: Token): Promise<void> {
    const database = databaseOf(transaction);
    if (!database.isPool) await this.#raise(database, token, database.query);
    // Only now is the status known: a BEGIN may have been in the client's queue.
    if (database.inTransaction() === false) {
      throw new TypeError("admit() protects only the writes of its own transaction: pass a client after BEGIN");
    }
  }

  /**
   * Installs a reader, after which older writers are rejected. Call it once before the first read, on a pool or in a
   * transaction that then commits. Throws `StaleTokenError`.
   */
  async installRead(client: PostgresClient | PostgresJs, token: ReadToken): Promise<void> {
    const database = databaseOf(client);
    await waitingForRow(database, (query, timeout) => this.#read(database, { token, install: true, timeout }, query));
  }

  /**
   * Throws `StaleTokenError` if a newer writer is installed. Call it after the reads that it should cover, or anywhere
   * in their transaction under `REPEATABLE READ`. It locks nothing.
   */
  async admitRead(client: PostgresClient | PostgresJs, token: ReadToken): Promise<void> {
    const database = databaseOf(client);
    await this.#read(database, { token, install: false }, database.query);
  }

  async #raise(database: Database, token: Token, query: Database["query"], timeout?: Micros): Promise<void> {
    const highest = await database.run("postgres_fence", { resource: this.#resource, token, timeout }, query);
    if (highest !== undefined) throw staleToken(token, highest);
  }

  async #read(database: Database, read: Omit<PostgresRead, "resource">, query: Database["query"]): Promise<void> {
    const writer = await database.run("postgres_read", { resource: this.#resource, ...read }, query);
    if (writer !== undefined) throw staleToken(read.token, writer);
  }
}
