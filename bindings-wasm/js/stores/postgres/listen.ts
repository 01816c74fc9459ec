// Wake-ups by LISTEN, for the clients of `pg`.
import { wasm } from "../../module.js";
import { KEEPALIVE } from "../timeouts.js";
import type { Listener, Subscribe } from "../waiters.js";
import type { Database, PostgresClient } from "./database.js";
import { Marks, isTemporary } from "./marks.js";
import { BACKEND, type Ends, PoolerCheck } from "./poolers.js";

interface PgClient extends PostgresClient {
  processID?: number | null;
  port?: number;
  on(event: string, listener: (value: any) => void): unknown;
  off(event: string, listener: (value: any) => void): unknown;
  connect(): Promise<unknown>;
  end(): Promise<unknown>;
  unref?(): void;
  connection?: { stream?: Ends & { destroy?(): void; setKeepAlive?(enable: boolean, idle: number): void } };
}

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

/** The time between two attempts to stop listening on a connection that is inside a transaction, in ms. */
const UNLISTEN_RETRY = 1_000;

const sharedConnections = new WeakMap<Database, SharedConnection>();

/** Returns `undefined` for a client that cannot listen. */
export function subscriber(client: PostgresClient, database: Database): Subscriber | undefined {
  const { Client, options } = client as unknown as PgPool;
  // A connection that is borrowed from the pool could starve it, and would block `pool.end()`.
  if (database.isPool && Client) {
    const poolers = new PoolerCheck(true);
    const marks = new Marks();
    return { marks, subscribe: (listener) => onOwnConnection(new Client(options), poolers, marks, listener) };
  }
  if (!("processID" in client)) return undefined;

  if (!sharedConnections.has(database)) {
    sharedConnections.set(database, new SharedConnection(client as PgClient, database));
  }
  return sharedConnections.get(database);
}

async function onOwnConnection(
  client: PgClient,
  poolers: PoolerCheck,
  marks: Marks,
  listener: Listener,
): Promise<void> {
  client.on("error", listener.ended);
  listener.signal.addEventListener("abort", () => {
    client.end().catch(() => {});
    // A silent server would never close its side.
    client.connection?.stream?.destroy?.();
  });
  await client.connect();
  client.unref?.();
  client.connection?.stream?.setKeepAlive?.(true, KEEPALIVE);
  await listen(client, poolers, listener, (text) => client.query(text));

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
  /** The question's error could abort a transaction that the application has just begun. */
  readonly #poolers = new PoolerCheck(false);
  #subscriptions = 0;
  #hasListened = false;

  constructor(client: PgClient, database: Database) {
    this.#client = client;
    this.#database = database;
  }

  readonly subscribe = async (listener: Listener): Promise<void> => {
    this.#subscriptions++;
    listener.signal.addEventListener("abort", () => {
      this.#subscriptions--;
      void this.#unlistenIfUnused();
    });
    await listen(this.#client, this.#poolers, listener, this.#query);

    // The marks outlive a subscription, because the session does.
    if (this.#hasListened) return;
    this.#hasListened = true;
    await this.marks.use(this.#query);
  };

  readonly #query = (text: string) =>
    this.#database.autocommit(text, [], { signal: AbortSignal.timeout(TIMEOUT) }, false);

  async #unlistenIfUnused(): Promise<void> {
    if (this.#subscriptions > 0 || !this.#hasListened) return;
    try {
      await this.#query(`UNLISTEN ${wasm().postgres_channel()}`);
    } catch (error) {
      if (isTemporary(error)) setTimeout(() => this.#unlistenIfUnused(), UNLISTEN_RETRY).unref?.();
    }
  }
}

async function listen(
  client: PgClient,
  poolers: PoolerCheck,
  listener: Listener,
  query: PostgresClient["query"],
): Promise<void> {
  const [backend] = (await query(BACKEND)).rows;
  const { localPort, remoteAddress } = client.connection?.stream ?? {};
  const ends = { localPort, remoteAddress, remotePort: client.port };
  await poolers.refuse(Object.values(backend), client.processID, ends, query);
  const channel = wasm().postgres_channel();
  const notified = (notification: { channel: string; payload: string }) => {
    if (notification.channel === channel) listener.message(notification.payload);
  };
  listener.signal.throwIfAborted();
  client.on("notification", notified);
  listener.signal.addEventListener("abort", () => client.off("notification", notified));
  await query(`LISTEN ${channel}`);
}
