// Wake-ups by LISTEN, for the clients of `pg`.
import { wasm } from "../../wasm/module.js";
import { KEEPALIVE } from "../timeouts.js";
import type { Listener, Subscribe } from "../waiters.js";
import type { Database, PostgresClient } from "./database.js";
import { Marks } from "./marks.js";
import { type PgClient, connectUntil, refusePooler, refusePoolerOfOwn } from "./own-client.js";
import { PoolerCheck } from "./poolers.js";

interface PgPool {
  Client?: new (options: object) => PgClient;
  options: object;
}

/** A client's subscriptions, and the marks on their session. */
export interface Subscriber {
  readonly subscribe: Subscribe;
  readonly marks?: Marks;
}

/** The timeout of a query on the session that listens, in ms. */
const TIMEOUT = 5_000;

const sharedConnections = new WeakMap<Database, SharedConnection>();

/** Returns `undefined` for a client that cannot listen. */
export function subscriber(client: PostgresClient, database: Database): Subscriber | undefined {
  const { Client, options } = client as unknown as PgPool;
  // A connection that is borrowed from the pool could starve it, and would block `pool.end()`.
  if (database.isPool && Client) {
    const poolers = new PoolerCheck();
    const marks = new Marks();
    return { marks, subscribe: (listener) => onOwnConnection(() => new Client(options), poolers, marks, listener) };
  }
  if (!("processID" in client)) return undefined;

  if (!sharedConnections.has(database)) {
    sharedConnections.set(database, new SharedConnection(client as PgClient, database));
  }
  return sharedConnections.get(database);
}

async function onOwnConnection(
  create: () => PgClient,
  poolers: PoolerCheck,
  marks: Marks,
  listener: Listener,
): Promise<void> {
  const client = create();
  client.on("error", listener.ended);
  await connectUntil(client, listener.signal);
  client.connection?.stream?.setKeepAlive?.(true, KEEPALIVE);
  await refusePoolerOfOwn(client, poolers, create, listener.signal);
  await listen(client, listener, (text) => client.query(text));

  const query = async (text: string) => {
    const timer = setTimeout(listener.ended, TIMEOUT);
    timer.unref?.();
    try {
      return await client.query(text);
    } finally {
      clearTimeout(timer);
    }
  };
  await marks.use(query, listener.signal);
}

/** The application's own connection, which listens for as long as any of its stores has a subscription. */
class SharedConnection implements Subscriber {
  readonly marks = new Marks();
  readonly #client: PgClient;
  readonly #database: Database;
  /** It gets no probe, because an error could abort a transaction that the application has just begun. */
  readonly #poolers = new PoolerCheck();
  #subscriptions = 0;
  #mayBeListening = false;
  #isUnlistenDue = false;
  #hasMarks = false;

  constructor(client: PgClient, database: Database) {
    this.#client = client;
    this.#database = database;
  }

  readonly subscribe = async (listener: Listener): Promise<void> => {
    this.#subscriptions++;
    listener.signal.addEventListener("abort", () => {
      this.#subscriptions--;
      // Not at once: the application may be about to end the client, which would then cut the connection.
      setTimeout(() => this.#unlistenIfUnused(), 0).unref?.();
    });
    const query = (text: string) =>
      this.#database.autocommit(text, [], { signal: AbortSignal.timeout(TIMEOUT) }, false);
    await refusePooler(this.#client, this.#poolers, query);
    this.#mayBeListening = true;
    await listen(this.#client, listener, query);

    // The marks outlive a subscription, because the session does.
    if (this.#hasMarks) return;
    this.#hasMarks = true;
    await this.marks.use((text) => this.#whenIdle(async () => this.#client.query(text)));
  };

  #unlistenIfUnused(): void {
    if (this.#isUnlistenDue) return;
    this.#isUnlistenDue = true;
    const unlisten = async () => {
      this.#isUnlistenDue = false;
      if (this.#subscriptions > 0 || !this.#mayBeListening) return;
      this.#mayBeListening = false;
      await this.#client.query(`UNLISTEN ${wasm().postgres_channel()}`);
    };
    // Nobody waits for the outcome, and a closed client no longer listens.
    this.#whenIdle(unlisten).catch(() => {});
  }

  /**
   * Calls `send` once the client has no query and no transaction. A query that is queued behind the application's could
   * follow its `BEGIN`, and so take that transaction's snapshot, or make its `SET TRANSACTION` fail.
   */
  #whenIdle<T>(send: () => Promise<T>): Promise<T> {
    return new Promise((resolve) => {
      const sendIfIdle = () => {
        if (this.#client.readyForQuery === false || this.#database.inTransaction()) return;
        this.#client.off("drain", sendIfIdle);
        resolve(send());
      };
      this.#client.on("drain", sendIfIdle);
      sendIfIdle();
    });
  }
}

async function listen(client: PgClient, listener: Listener, query: PostgresClient["query"]): Promise<void> {
  const channel = wasm().postgres_channel();
  const notified = (notification: { channel: string; payload: string }) => {
    if (notification.channel === channel) listener.message(notification.payload);
  };
  listener.signal.throwIfAborted();
  client.on("notification", notified);
  listener.signal.addEventListener("abort", () => client.off("notification", notified));
  await query(`LISTEN ${channel}`);
}
