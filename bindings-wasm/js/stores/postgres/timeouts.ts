// Reads the timeouts of the user's client, and says which one it lacks.
import type { StoreError } from "../../base/errors.js";
import { CONNECT_TIMEOUT, connectTimeoutIn, toTimerDelay } from "../timeouts.js";
import { isPgPool } from "./pool.js";
import { isPostgresJs } from "./postgres-js.js";

/** The first two are `pg`'s, in ms. The others are those of postgres.js, in seconds. */
interface Configured {
  options?: {
    connectionString?: string;
    connectionTimeoutMillis?: number;
    connect_timeout?: number;
    query_timeout?: number;
  };
}

/** Returns how long the self-check may take, in ms. It includes the client's connect, which may be allowed longer. @internal */
export function connectTimeoutOf(client: object): number {
  const {
    connectionString = "",
    connectionTimeoutMillis: ms,
    connect_timeout: seconds,
  } = (client as Configured).options ?? {};
  const inUrl = connectTimeoutIn(connectionString);
  const own = Number(ms) || Number(seconds) * 1_000;
  return Math.max(CONNECT_TIMEOUT, own ? toTimerDelay(own) : inUrl);
}

/** Returns what is wrong with a client on which a request timed out with `error`, unless it recovers by itself. @internal */
export function timeoutWarning(client: object, error: unknown): string | undefined {
  const { options } = client as Configured;
  const keeps = "your client may keep a connection that has gone silent";
  if (isPostgresJs(client)) {
    return options?.query_timeout ? undefined : `${keeps}: create it with \`query_timeout: 5\` (postgres.js 4)`;
  }
  if (!isPgPool(client))
    return `${keeps}: give the store a pg.Pool, or set \`query_timeout\` and reconnect after that error`;
  if (options?.connectionTimeoutMillis || (error as StoreError).failure?.kind !== "notSent") return undefined;
  return "your pool had no connection for it: set `connectionTimeoutMillis` and `query_timeout`, so that silent connections cannot fill it";
}
