// Connections that Tenure opens with the settings of a `pg.Pool`, and their check for a pooler.
import { whenAborted } from "../../base/abort.js";
import { BACKEND, type Ends, type PoolerCheck, type Probe } from "./poolers.js";

/** A client of `pg`. @internal */
export interface PgClient {
  processID?: number | null;
  host?: string;
  port?: number;
  /** Whether every query has been answered. */
  readyForQuery?: boolean;
  query: Query;
  on(event: string, listener: (value: any) => void): unknown;
  off(event: string, listener: (value: any) => void): unknown;
  prependListener?(event: string, listener: (value: any) => void): unknown;
  connect(): Promise<unknown>;
  end(): Promise<unknown>;
  unref?(): void;
  connection?: { stream?: Ends & { destroy?(): void; setKeepAlive?(enable: boolean, idle: number): void } };
}

/** @internal */
export type Query = (text: string) => PromiseLike<{ rows: any[] }>;

/** Connects `client` until `signal` aborts. It does not keep the process alive. @internal */
export async function connectUntil(client: PgClient, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  whenAborted(signal, () => {
    client.end().catch(() => {});
    // A silent server would never close its side.
    client.connection?.stream?.destroy?.();
  });
  const connected = client.connect();
  client.unref?.();
  await connected;
}

/** Runs `work` on `client`, which is closed afterwards or when `signal` aborts. @internal */
export async function withClient(
  client: PgClient,
  signal: AbortSignal,
  work: () => PromiseLike<unknown>,
): Promise<void> {
  const done = new AbortController();
  const forget = whenAborted(signal, () => done.abort());
  // A failure also rejects the query.
  client.on("error", () => {});
  try {
    await connectUntil(client, done.signal);
    await work();
  } finally {
    forget();
    done.abort();
  }
}

/** Throws if `client`, on which `query` runs, has a pooler. @internal */
export async function refusePooler(client: PgClient, poolers: PoolerCheck, query: Query, probe?: Probe): Promise<void> {
  const [backend] = (await query(BACKEND)).rows;
  const { localPort, remoteAddress } = client.connection?.stream ?? {};
  const ends = { isUnixSocket: client.host?.startsWith("/"), localPort, remoteAddress, remotePort: client.port };
  await poolers.refuse(Object.values(backend), client.processID, ends, probe);
}

/** Like `refusePooler` for Tenure's own `client`, which may be probed with a second one from `create`. @internal */
export function refusePoolerOfOwn(
  client: PgClient,
  poolers: PoolerCheck,
  create: () => PgClient,
  signal: AbortSignal,
): Promise<void> {
  const query: Query = (text) => client.query(text);
  return refusePooler(client, poolers, query, {
    query,
    async listen(channel, heard) {
      const notified = ({ payload }: { payload: string }) => heard(payload);
      client.on("notification", notified);
      // The block hides the command from poolers that emulate it.
      await query(`DO $$ BEGIN LISTEN ${channel}; END $$`);
      return () => {
        client.off("notification", notified);
        return query(`DO $$ BEGIN UNLISTEN ${channel}; END $$`);
      };
    },
    queryBeside(text) {
      const other = create();
      return withClient(other, signal, () => other.query(text));
    },
  });
}
