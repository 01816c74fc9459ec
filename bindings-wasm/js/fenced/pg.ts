// Transactions on the package `pg`, which is also below Drizzle and Kysely.
//
// When the server ends a session, a `pg` client emits `error`. A pool does not listen while the client is checked out,
// so without a listener of ours, the option `idleTimeout` would end the process.
import { type PostgresClient, databaseOf } from "../stores/postgres/database.js";

/** @internal */
export interface PgClient extends PostgresClient {
  on?(event: "error", listener: () => void): unknown;
  off?(event: "error", listener: () => void): unknown;
  release?(destroy?: boolean): void;
  readonly connection?: PgConnection;
}

/** The object through which a `pg` client receives the server's messages. */
interface PgConnection {
  emit(event: string, ...values: unknown[]): boolean;
  on(event: string, listener: (message: any) => void): unknown;
  off(event: string, listener: (message: any) => void): unknown;
}

/** Kysely's connection, whose `pg` client is private. @internal */
export interface KyselyConnection {
  executeQuery(query: { sql: unknown; parameters: unknown[] }): Promise<unknown>;
}

/** The events of a connection on which its client may emit `error`. */
const FAILURES = new Set(["errorMessage", "error", "end"]);

/** The status of a connection that is in no transaction. */
const IDLE = "I";

/** The clients on which a fenced transaction is in progress. Its `BEGIN` may not have been answered yet. */
const taken = new WeakSet<PgClient>();

/** @internal */
export function alreadyOpen(): TypeError {
  return new TypeError(
    "a transaction is already open, so the fenced one could not commit by itself: end it first, or pass the pool or " +
      "client that it came from",
  );
}

/** Runs `action` on a single client, unless that is in a transaction. @internal */
export async function onIdleClient(client: PgClient, action: () => PromiseLike<unknown>): Promise<void> {
  if (taken.has(client)) throw alreadyOpen();

  taken.add(client);
  try {
    const database = databaseOf(client);
    // Older versions of `pg` show the status only in a reply.
    if (database.inTransaction() === undefined) await client.query("");
    if (database.inTransaction()) throw alreadyOpen();

    await action();
  } finally {
    taken.delete(client);
  }
}

/** PostgreSQL has answered `COMMIT` with a rollback. @internal */
export class RolledBackError extends Error {}

/**
 * Runs `transaction`, which passes its client to `watch` after `BEGIN`, and rejects if that has ended in a rollback.
 *
 * A statement that the block did not await can fail between the fence's last statement and `COMMIT`. PostgreSQL then
 * rolls back without an error, and only the tag of its reply shows that.
 * @internal
 */
export async function confirmingCommit(
  transaction: (watch: (client: PgClient | undefined) => void) => PromiseLike<unknown>,
): Promise<void> {
  let connection: PgConnection | undefined;
  let lastTag: string | undefined;
  let finalTag: string | undefined;

  const onComplete = ({ text }: { text: string }) => {
    lastTag = text;
  };
  const onReady = ({ status }: { status: string }) => {
    if (status === IDLE) finalTag ??= lastTag;
  };

  try {
    await transaction((client) => {
      connection = typeof client?.connection?.off === "function" ? client.connection : undefined;
      connection?.on("commandComplete", onComplete);
      connection?.on("readyForQuery", onReady);
    });
  } finally {
    connection?.off("commandComplete", onComplete);
    connection?.off("readyForQuery", onReady);
  }

  if (finalTag === "ROLLBACK") throw new RolledBackError();
}

/** Runs `work` between `begin` and `COMMIT`. Calls `onBroken` if the client may still be in the transaction. @internal */
export async function pgTransaction(
  client: PgClient,
  begin: string,
  work: (client: PgClient) => Promise<void>,
  onBroken: () => void = () => {},
): Promise<void> {
  const stopListening = listenToErrors(client);
  try {
    await client.query(begin);
    await work(client);

    const reply = (await client.query("COMMIT")) as { command?: string };
    if (reply.command === "ROLLBACK") throw new RolledBackError();
  } catch (error) {
    await client.query("ROLLBACK").then(undefined, onBroken);
    throw error;
  } finally {
    stopListening();
  }
}

/** Returns a function that removes the listener. It stays on a client that has failed, which emits twice. @internal */
export function listenToErrors(client: PgClient | undefined): () => void {
  let hasFailed = false;
  const listener = () => {
    hasFailed = true;
  };

  client?.on?.("error", listener);
  return () => {
    if (!hasFailed) client?.off?.("error", listener);
  };
}

/**
 * Like `listenToErrors`, for a client that Kysely does not expose.
 *
 * `pg` hands its connection to a custom query, such as a cursor. The client emits `error` from that connection's
 * listeners, so the exception for an unhandled `error` can be caught there.
 * @internal
 */
export async function catchErrorsBehind(kysely: KyselyConnection): Promise<() => void> {
  const connection = kysely.constructor.name === "PostgresConnection" ? await pgConnectionOf(kysely) : undefined;
  if (typeof connection?.emit !== "function") return () => {};

  const { emit } = connection;
  let hasFailed = false;
  connection.emit = (event, ...values) => {
    try {
      return emit.call(connection, event, ...values);
    } catch (error) {
      if (!FAILURES.has(event)) throw error;
      hasFailed = true;
      return true;
    }
  };

  return () => {
    if (!hasFailed) connection.emit = emit;
  };
}

async function pgConnectionOf(kysely: KyselyConnection): Promise<PgConnection | undefined> {
  let connection: PgConnection | undefined;
  let finish!: (result: object) => void;

  // Kysely awaits what the client returns, which is this query itself.
  const query = Object.assign(new Promise((resolve) => (finish = resolve)), {
    text: "",
    /** Set by a client with a `query_timeout`, to clear its timer. */
    callback: undefined as (() => void) | undefined,
    submit(given: PgConnection): Error {
      connection = given;
      return new Error("this query sends nothing");
    },
    handleError(): void {
      query.callback?.();
      finish({ rows: [] });
    },
  });

  await kysely.executeQuery({ sql: query, parameters: [] });
  return connection;
}
