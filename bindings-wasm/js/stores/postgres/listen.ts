// Wake-ups by LISTEN, for the clients of `pg`.
import { wasm } from "../../module.js";
import { permanent } from "../failures.js";
import { KEEPALIVE } from "../timeouts.js";
import type { Listener, Subscribe } from "../waiters.js";
import type { Database, PostgresClient } from "./database.js";

interface PgClient extends PostgresClient {
  processID?: number | null;
  on(event: string, listener: (value: any) => void): unknown;
  off(event: string, listener: (value: any) => void): unknown;
  connect(): Promise<unknown>;
  end(): Promise<unknown>;
  unref?(): void;
  connection?: { stream?: { destroy?(): void; setKeepAlive?(enable: boolean, idle: number): void } };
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
  // A connection that is borrowed from the pool could starve it, and would block `pool.end()`.
  if (database.isPool && Client) return (listener) => onOwnConnection(new Client(options), listener);
  if ("processID" in client) return (listener) => onSharedConnection(client as PgClient, database, listener);
  return undefined;
}

async function onOwnConnection(client: PgClient, listener: Listener): Promise<void> {
  client.on("error", listener.ended);
  listener.signal.addEventListener("abort", () => {
    client.end().catch(() => {});
    // A silent server would never close its side.
    client.connection?.stream?.destroy?.();
  });
  await client.connect();
  client.unref?.();
  client.connection?.stream?.setKeepAlive?.(true, KEEPALIVE);
  await listen(client, listener, (text) => client.query(text));
}

async function onSharedConnection(client: PgClient, database: Database, listener: Listener): Promise<void> {
  const query = (text: string) => database.autocommit(text, [], { signal: AbortSignal.timeout(TIMEOUT) }, false);
  // It keeps listening, since other stores may share the connection.
  await listen(client, listener, query);
}

async function listen(client: PgClient, listener: Listener, query: PostgresClient["query"]): Promise<void> {
  // A pooler announces a process ID of its own, and would pass the listening session on to other clients.
  const [backend] = (await query("SELECT pg_backend_pid() AS id")).rows;
  if (Number(backend.id) !== client.processID) throw permanent("other", "a pooler is in front of PostgreSQL");
  const channel = wasm().postgres_channel();
  const notified = (notification: { channel: string; payload: string }) => {
    if (notification.channel === channel) listener.message(notification.payload);
  };
  listener.signal.throwIfAborted();
  client.on("notification", notified);
  listener.signal.addEventListener("abort", () => client.off("notification", notified));
  await query(`LISTEN ${channel}`);
}
