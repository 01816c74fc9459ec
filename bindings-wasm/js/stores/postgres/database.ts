// Runs the dialect's statements through the user's PostgreSQL client.
import { sharedByCopies } from "../../base/copies.js";
import type { Dialects, SqlResponse } from "../../generated/types.js";
import { StoreError } from "../../base/errors.js";
import { onAbort } from "../../base/store.js";
import { type Sendable, type Urgency, urgencyOf } from "../backlog.js";
import { run } from "../converse.js";
import { kindOf, networkError, permanent, timedOut, withServerError } from "../failures.js";
import { SendWindow } from "../send-window.js";
import { type Server, addressOf } from "../server-address.js";
import { refuseBunSql } from "./bun-sql.js";
import { NoticeLog } from "./notices.js";
import { PoolSender } from "./pool-sender.js";
import { isPgPool } from "./pool.js";
import { type PostgresJs, asPg, isPostgresJs } from "./postgres-js.js";
import { isServerError } from "./server-errors.js";
import { SingleConnection } from "./single-connection.js";
import { SpareConnection } from "./spare-connection.js";
import { LEASE_TABLE, TableGate } from "./table-gate.js";

/** A `Pool` or `Client` of the package `pg`, or anything with the same `query`. */
export interface PostgresClient {
  query(text: string, values?: any[]): PromiseLike<{ rows: any[] }>;
}

/** What `pg` and PGlite offer besides `query`. @internal */
export interface Extras extends Server {
  totalCount?: number;
  options?: Server & { password?: unknown; binary?: unknown; connectionString?: string };
  binary?: unknown;
  password?: unknown;
  _connecting?: boolean;
  _connected?: boolean;
  getTransactionStatus?(): string | null;
  isInTransaction?(): boolean;
  exec?(text: string): Promise<unknown>;
  prependListener?(event: string, listener: (value: any) => void): unknown;
  connection?: { prependListener?(event: string, listener: (message: { status: string }) => void): unknown };
}

type Operation = Extract<keyof Dialects, `postgres_${string}`>;

type Result = { rows: object[]; fields?: { format?: string }[] };

const SERVER = "PostgreSQL";

/** `pg` decodes such results as text, which corrupts them. */
const BINARY = "the PostgreSQL client has `binary: true`: give Tenure a client without that option";

/** By the SQLSTATE and the server's text. A pooler uses 08P01 for every refusal. */
const KINDS = {
  authentication: /^28|^08P01 .*(authentication failed|no such user)/,
  permission: /^42501/,
  not_initialised: /^(42P01|3F000|42883|42703)/,
  invalid_address: /^3D000|^08P01 .*no such database/,
  overloaded: /^(53|55P03)|^08P01 .*no more connections/,
  unreachable: /^(08|57P0|25006)/,
};

const databases = /* @__PURE__ */ sharedByCopies("databases", new WeakMap<object, Database>());

/** A pool may be behind a `Proxy` that only intercepts reads. @internal */
export function hasQuery(client: unknown): client is PostgresClient {
  return typeof (client as PostgresClient | undefined)?.query === "function";
}

/** Returns the one `Database` of a client. @internal */
export function databaseOf(client: PostgresClient | PostgresJs): Database {
  refuseBunSql(client);
  if (!hasQuery(client) && !isPostgresJs(client)) {
    throw new TypeError(
      "expected new pg.Pool(…), the `sql` of postgres.js, or a PostgreSQL client with a query(text, values) method",
    );
  }
  if (!databases.has(client)) databases.set(client, new Database(hasQuery(client) ? client : asPg(client)));
  return databases.get(client)!;
}

/** @internal */
export class Database {
  readonly isPool: boolean;
  /** Set once a store uses the client. */
  hasStore = false;
  readonly #client: PostgresClient & Extras;
  readonly #notices: NoticeLog;
  readonly #tables = new TableGate();
  readonly #pool: PoolSender | undefined;
  readonly #spare: SpareConnection | undefined;
  /** Orders the statements for any client but a `pg.Pool`. */
  readonly #order: SingleConnection | SendWindow;
  #status: string | undefined;
  #isBinary: boolean;

  constructor(client: PostgresClient & Extras) {
    this.#client = client;
    this.isPool = typeof client.totalCount === "number";
    this.#isBinary = Boolean(client.binary ?? client.options?.binary);
    this.#notices = new NoticeLog(client, this.isPool);
    this.#order = client.connection || client.isInTransaction ? new SingleConnection() : new SendWindow(SERVER);
    if (isPgPool(client)) {
      this.#spare = new SpareConnection(client, this.#notices);
      this.#pool = new PoolSender(client, this.#spare, this.#tables, (error) => this.clientError(error, false));
    }
    // Older versions of `pg` do not keep the status. It must be known before the client submits its next query.
    if (!client.getTransactionStatus) {
      client.connection?.prependListener?.("readyForQuery", ({ status }) => (this.#status = status));
    }
  }

  /** Returns `undefined` if the client does not tell. */
  inTransaction(): boolean | undefined {
    const status = this.#client.getTransactionStatus?.() ?? this.#status;
    return this.isPool ? false : (this.#client.isInTransaction?.() ?? (status ? status !== "I" : undefined));
  }

  /** Runs an operation. `query` sends one statement. `converse` is as in Redis's `RunOptions`. */
  async run<Name extends Operation>(
    operation: Name,
    question: Dialects[Name]["question"],
    query: (text: string, values: unknown[]) => PromiseLike<Result>,
    converse: typeof run = run,
  ): Promise<Dialects[Name]["result"]> {
    let said: { code: string; text: string } | undefined;
    const send = async ({ text, values }: Dialects[Name]["send"]): Promise<SqlResponse> => {
      const notices = this.#notices.record();
      try {
        const row = this.#firstRow(await query(text, values));
        return { row: row && Object.values(row).map(toCell), notices: notices() };
      } catch (error) {
        if (error instanceof StoreError) throw error;
        if (!isServerError(error)) throw this.clientError(error);
        const { code, message } = error;
        said = { code, text: message ?? "" };
        return { error: code, notices: notices() };
      }
    };
    try {
      return await converse(operation, question, send);
    } catch (error) {
      if (!said || !(error instanceof StoreError)) throw error;
      const kind = kindOf(`${said.code} ${said.text}`, KINDS);
      const advice = /^42(P01|883|703)/.test(said.code)
        ? `${error.message}; in JavaScript, call the store's init()`
        : error.message;
      const refused = kind === "authentication" || kind === "invalid_address";
      const base = refused ? permanent(kind, advice) : new StoreError(error.failure, advice);
      throw withServerError(base, { kind, ...said }, this.#secrets());
    }
  }

  /**
   * Sends a statement that must commit by itself. In the application's transaction, a rollback would undo a grant or
   * a renewal that the holder relies on. `starts` says that the caller holds nothing yet, and should not retry.
   */
  async autocommit(text: string, values: unknown[], timeout: Sendable, starts: boolean): Promise<{ rows: object[] }> {
    if (starts && this.#isBinary) throw permanent("other", BINARY);
    if (this.#pool) return this.#pool.send(text, values, timeout);

    if (this.#tables.holdsBack(text)) {
      await this.#tables.pass(text, timeout, (probe, urgency) => this.#onClient(probe, [], timeout, starts, urgency));
      return this.#onClient(text, values, timeout, starts);
    }
    try {
      return await this.#onClient(text, values, timeout, starts);
    } catch (error) {
      this.#tables.failed(text, error);
      throw error;
    }
  }

  /** Like `autocommit`, for a query that limits its own wait for a table. Its failure casts no doubt on that. */
  withoutProbe(text: string, values: unknown[], timeout: Sendable, urgency: Urgency = "other"): Promise<Result> {
    return (
      this.#pool?.sendDirectly(text, values, timeout, urgency) ?? this.#onClient(text, values, timeout, true, urgency)
    );
  }

  /** Sends a new client's probe while it connects, so that its first request has all of its time. It never rejects. */
  async probeLeaseTable(timeout: Sendable): Promise<void> {
    const send = (probe: string, urgency: Urgency) => this.withoutProbe(probe, [], timeout, urgency);
    // The request probes again, and reports what is wrong.
    await this.#tables.pass(`TABLE ${LEASE_TABLE}`, timeout, send).catch(() => {});
  }

  /** Whether statements that wait could take every connection on which a renewal can go. */
  get carriesRenewals(): boolean {
    return this.hasStore && !this.#spare?.isFit;
  }

  get mustPrepareSpare(): boolean {
    return Boolean(this.#spare?.needsPoolsSession);
  }

  /** Call it before an acquire, so that its lease can be renewed while the pool is full. It never rejects. */
  async prepareSpare(timeout: Sendable): Promise<void> {
    if (!this.mustPrepareSpare) return;
    // The acquire reports what is wrong, and the next one tries again.
    await this.#spare!.readPool((text) => this.withoutProbe(text, [], timeout)).catch(() => {});
  }

  closeSpare(): void {
    this.#spare?.close();
  }

  #onClient(
    text: string,
    values: unknown[],
    timeout: Sendable,
    starts: boolean,
    urgency = urgencyOf(timeout),
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const send = () => {
        const statement = this.#sendAlone(text, values, starts);
        const reply = unlessTimedOut(statement, timeout, () => this.#tables.answeredLate(text));
        reply.then(resolve, reject);
        // A single connection stays busy after a timeout. Another client may have further connections.
        return this.#order instanceof SingleConnection ? statement : reply;
      };
      this.#order.run(timeout, send, urgency).catch(reject);
    });
  }

  /** Sends a statement that must not be part of a transaction. */
  async #sendAlone(text: string, values: unknown[], starts: boolean): Promise<Result> {
    const message = "the PostgreSQL client is inside a transaction: give the store a Pool, or a Client of its own";
    // A `pg.Client` would queue the statement until it is connected.
    if (this.#client._connected === false && this.#client._connecting === false) {
      throw permanent("unreachable", "the PostgreSQL client is not connected: call connect() first");
    }
    if (this.inTransaction()) throw new StoreError({ kind: "refused", permanent: starts }, message);

    const result = await this.#client.query(text, values);
    // The application's BEGIN was ahead in the client's queue.
    if (this.inTransaction()) throw new StoreError({ kind: "unknown" }, message);
    return result;
  }

  /** The server's address, if the client reveals it. */
  get address(): string | undefined {
    const { options } = this.#client;
    const text = options?.connectionString;
    const url = text && URL.canParse(text) ? new URL(text) : undefined;
    return addressOf(url ? { host: url.hostname, port: url.port || 5432 } : (options ?? this.#client));
  }

  /** Sends a statement, which joins the client's transaction if it has one. */
  readonly query = (text: string, values: unknown[]) => this.#client.query(text, values);

  /** Sends several statements as one simple query. */
  async script(text: string): Promise<{ rows: object[] }> {
    await (this.#client.exec ? this.#client.exec(text) : this.#client.query(text));
    return { rows: [] };
  }

  /** Classifies an error that is not the server's. */
  clientError(error: unknown, sent = true): StoreError {
    const message = `${(Object(error) as Error).message}`;
    if (/^SASL: .*password/.test(message)) return permanent("authentication", "PostgreSQL requires a password");
    if (/CONNECTION_ENDED/.test(message)) return permanent("unreachable", "the PostgreSQL client is closed");
    if (/not queryable|after calling end/.test(message)) {
      return permanent("unreachable", "the PostgreSQL client is closed; unlike a Pool, a Client does not reconnect");
    }
    return networkError(SERVER, error, sent, this.#secrets());
  }

  #firstRow(result: Result): object | undefined {
    if (!Array.isArray(result?.rows)) {
      throw permanent("other", "the PostgreSQL client's query() must resolve to { rows }, as that of `pg` does");
    }
    // Behind a wrapper, or with `pg.defaults`, only a result shows it. The next attempt is refused.
    if (result.fields?.[0]?.format !== "binary") return withoutCount(result.rows)[0];
    this.#isBinary = true;
    throw new StoreError({ kind: "unknown" }, BINARY);
  }

  #secrets(): string[] {
    return [this.#client.password, this.#client.options?.password].filter((one) => typeof one === "string");
  }
}

/** Rejects when the request times out. If `statement` succeeds after that, `onLate` is called. */
function unlessTimedOut<T>(statement: Promise<T>, timeout: Sendable, onLate: () => void): Promise<T> {
  return new Promise((resolve, reject) => {
    let onAnswer = resolve;
    const settle = onAbort(timeout, () => {
      onAnswer = onLate;
      reject(timedOut(SERVER, true));
    });
    void statement.then((result) => onAnswer(result), reject).then(settle);
  });
}

/** TypeORM answers an `UPDATE` or a `DELETE` with `[rows, count]`, and a wrapper passes that on as the rows. */
function withoutCount(rows: object[]): object[] {
  const [first, count] = rows as unknown[];
  return Array.isArray(first) && typeof count === "number" ? first : rows;
}

/** The application may have its own parsers for `bigint`. @internal */
export function toCell(value: unknown): Uint8Array | undefined {
  if (value === null || value === undefined) return undefined;
  if (ArrayBuffer.isView(value)) return value as Uint8Array;
  if (typeof value === "number" && !Number.isSafeInteger(value)) {
    throw new StoreError({ kind: "unknown" }, "the client rounded a bigint: parse that type as a string or a BigInt");
  }
  return new TextEncoder().encode(typeof value === "boolean" ? `${Number(value)}` : `${value}`);
}
