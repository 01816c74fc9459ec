// Transactions on the package `pg`, which is also below Drizzle and Kysely.
//
// When the server ends a session, a `pg` client emits `error`. A pool does not listen while the client is checked out,
// so without a listener of ours, that would end the process.
import { sharedByCopies } from "../base/copies.js";
import type { FencedStatement } from "../generated/types.js";
import { type PostgresClient, databaseOf } from "../stores/postgres/database.js";
import { openBlocks } from "./enclosing.js";
import { RolledBackError, notingCommit, reportsRollback } from "./endings.js";
import { type PipelineResult, sendPipeline } from "./pipeline.js";

/** @internal */
export interface PgClient extends PostgresClient {
  on?(event: "error", listener: () => void): unknown;
  off?(event: "error", listener: () => void): unknown;
  release?(destroy?: boolean): void;
  readonly connection?: PgConnection;
  /** Whether every query has been answered. */
  readonly readyForQuery?: boolean;
}

/** The first statements of a transaction, which may be sent in one round trip with its `BEGIN`. @internal */
export interface Opening {
  readonly statements: FencedStatement[];
  /** Whether `COMMIT` follows them at once. */
  readonly commits: boolean;
  /** Is called before the transaction's work, if they were sent. */
  answered(result: PipelineResult): void;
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
const taken = /* @__PURE__ */ sharedByCopies("takenClients", new WeakSet<PgClient>());

/** What was found behind each connection of Kysely, so that a client is asked only once. */
const connections = new WeakMap<KyselyConnection, PgConnection | undefined>();

/** @internal */
export function alreadyOpen(): TypeError {
  // Inside a block, a second transaction from the pool would commit separately, and so split a transfer in two.
  const advice =
    openBlocks().length > 0
      ? "go on in the open one, and to fence it with several locks, use a multi-lock, as in locks.fenced([a, b], …)"
      : "end it first, or use a multi-lock if it is another lease's fenced transaction";
  return new TypeError(`a transaction is already open, so the fenced one could not commit by itself: ${advice}`);
}

/** Throws if a single client is known to be in a transaction that a new call could not wait for. @internal */
export function refuseOpenTransaction(client: PgClient): void {
  const isAnotherCalls = taken.has(client) && openBlocks().length === 0;
  if (databaseOf(client).inTransaction() && !isAnotherCalls) throw alreadyOpen();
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

/**
 * Runs `transaction`, which passes its client to `watch` after `BEGIN`, and rejects if that has ended in a rollback.
 *
 * A statement that the block did not await can fail between the fence's last statement and `COMMIT`. PostgreSQL then
 * rolls back without an error, and only the tag of its reply shows that. The tag also shows whether an error of
 * `transaction` came after the commit.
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

  await notingCommit(async (committed) => {
    try {
      await transaction((client) => {
        if (connection || !isWatchable(client)) return;

        connection = client.connection;
        connection.on("commandComplete", onComplete);
        connection.on("readyForQuery", onReady);
      });
    } catch (error) {
      // The tag confirms that the report is about this transaction.
      if (finalTag !== "ROLLBACK" || !reportsRollback(error)) throw error;
    } finally {
      connection?.off("commandComplete", onComplete);
      connection?.off("readyForQuery", onReady);
      if (finalTag === "COMMIT") committed();
    }
  });

  if (finalTag === "ROLLBACK") throw new RolledBackError();
}

/** Whether `client` is a `pg` client whose messages from the server can be watched. @internal */
export function isWatchable(client: any): client is PgClient & { connection: PgConnection } {
  return typeof client?.connection?.off === "function" && typeof client.connection.sync === "function";
}

/**
 * Runs `work` between `begin` and `COMMIT`. Calls `onBroken` if the client may still be in the transaction.
 *
 * If an opening has committed, `work` must send nothing.
 * @internal
 */
export async function pgTransaction(
  client: PgClient,
  begin: string,
  work: (client: PgClient) => Promise<void>,
  onBroken: () => void = () => {},
  getOpening?: () => Opening | undefined,
): Promise<void> {
  const stopListening = listenToErrors(client);
  // Only a transaction of this call may be rolled back.
  let isOpen = false;
  try {
    const opening = getOpening?.();
    const sent = opening && (await sendOpening(client, begin, opening));
    isOpen = sent !== "committed";
    if (!sent) await client.query(begin);

    await work(client);
    if (!isOpen) return;

    const reply = (await client.query("COMMIT")) as { command?: string };
    if (reply.command === "ROLLBACK") throw new RolledBackError();
  } catch (error) {
    if (isOpen) await client.query("ROLLBACK").then(undefined, onBroken);
    throw error;
  } finally {
    stopListening();
  }
}

/** Resolves to the state of the transaction, or to `undefined` if the client takes only single statements. */
async function sendOpening(
  client: PgClient,
  begin: string,
  { statements, commits, answered }: Opening,
): Promise<"open" | "committed" | undefined> {
  if (!isWatchable(client)) return undefined;

  const all = [{ text: begin, values: [] }, ...statements];
  if (commits) all.push({ text: "COMMIT", values: [] });

  const result = await sendPipeline(client, all);
  if (!result) {
    // The application's `BEGIN` may still be in the client's queue.
    if (client.readyForQuery === false) await client.query("");
    if (databaseOf(client).inTransaction()) throw alreadyOpen();
    return undefined;
  }

  answered(result);
  return commits && !result.failure ? "committed" : "open";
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
  const connection = await pgConnectionOf(kysely);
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

/** Resolves to the connection of the `pg` client behind `kysely`, if there is one. @internal */
export async function pgConnectionOf(kysely: KyselyConnection): Promise<PgConnection | undefined> {
  // Another dialect's connection may send whatever it is given.
  if (kysely.constructor.name !== "PostgresConnection") return undefined;

  if (!connections.has(kysely)) connections.set(kysely, await askForConnection(kysely));
  return connections.get(kysely);
}

/** Runs a custom query that sends nothing. Resolves to `undefined` if the client does not take such queries. */
async function askForConnection(kysely: KyselyConnection): Promise<PgConnection | undefined> {
  let connection: PgConnection | undefined;
  let finish!: (result: object) => void;
  const receive = (given: PgConnection | undefined) => {
    connection ??= given;
    query.callback();
  };

  // Kysely awaits what the client returns, which is this query itself.
  const query = Object.assign(new Promise((resolve) => (finish = resolve)), {
    text: "",
    /** A client with a `query_timeout` wraps it, to clear its timer. */
    callback: () => finish({ rows: [] }),
    submit(given: PgConnection): Error {
      receive(given);
      return new Error("this query sends nothing");
    },
    /** With `pipeline: true`, the client refuses the query, and calls only this. */
    handleError: (_: Error, given?: PgConnection) => receive(given),

    // `pg-native` needs these, and submits the query to the client itself.
    state: "end",
    once() {},
    emit() {},
  });

  // The connection's own `executeQuery` would pass the query to the application's `log`.
  const { executeQuery } = Object.getPrototypeOf(kysely) as KyselyConnection;
  try {
    await executeQuery.call(kysely, { sql: query, parameters: [] });
  } catch {
    // If the connection is at fault, `BEGIN` reports that.
  }
  return connection;
}
