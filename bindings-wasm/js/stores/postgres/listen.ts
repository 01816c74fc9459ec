// Wake-ups by LISTEN, for the clients of `pg`.
import { wasm } from "../../module.js";
import { KEEPALIVE } from "../timeouts.js";
import type { Listener, Subscribe } from "../waiters.js";
import type { Database, PostgresClient } from "./database.js";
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

/** The timeout of a query on the application's own connection, in ms. */
const TIMEOUT = 5_000;

/** Returns `undefined` for a client that cannot listen. */
export function subscriber(client: PostgresClient, database: Database): Subscribe | undefined {
  const { Client, options } = client as unknown as PgPool;
  // On a shared connection, the question's error could abort a transaction that the application has just begun.
  const poolers = new PoolerCheck(database.isPool);
  // A connection that is borrowed from the pool could starve it, and would block `pool.end()`.
  if (database.isPool && Client) return (listener) => onOwnConnection(new Client(options), poolers, listener);
  if ("processID" in client) return (listener) => onSharedConnection(client as PgClient, database, poolers, listener);
  return undefined;
}

async function onOwnConnection(client: PgClient, poolers: PoolerCheck, listener: Listener): Promise<void> {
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
}

async function onSharedConnection(
  client: PgClient,
  database: Database,
  poolers: PoolerCheck,
  listener: Listener,
): Promise<void> {
  const query = (text: string) => database.autocommit(text, [], { signal: AbortSignal.timeout(TIMEOUT) }, false);
  // It keeps listening, since other stores may share the connection.
  await listen(client, poolers, listener, query);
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
