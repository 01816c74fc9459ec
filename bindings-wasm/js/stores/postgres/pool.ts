// Sends statements on the connections of a `pg.Pool`. With `pool.query`, a silent one would keep its place forever.
import { type Call, onAbort } from "../../base/store.js";
import { timedOut } from "../failures.js";
import { type Cancellable, type Canceller, type ClientFactory } from "./cancel.js";
import { isLockTimeout } from "./server-errors.js";

/** @internal */
export interface PgPool extends ClientFactory {
  idleCount: number;
  totalCount?: number;
  waitingCount?: number;
  /** Set once `end` has been called. */
  ending?: boolean;
  connect(): Promise<Pooled>;
  on?(event: "remove", listener: () => void): unknown;
  off?(event: "remove", listener: () => void): unknown;
}

/** @internal */
export interface Pooled extends Cancellable {
  query(text: string, values: unknown[]): Promise<Rows>;
  release(error?: unknown): void;
  on?(event: "error", listener: (error: unknown) => void): unknown;
  off?(event: "error", listener: (error: unknown) => void): unknown;
}

type Rows = { rows: object[] };
type Timeout = Pick<Call, "signal">;

/** How long an idle connection has to show that it works, in ms. */
const PING_TIMEOUT = 5_000;

/** The default `max` of `pg`. */
const DEFAULT_SIZE = 10;

/** @internal */
export function isPgPool(client: object): client is PgPool {
  const { connect, idleCount } = client as Partial<PgPool>;
  return typeof connect === "function" && typeof idleCount === "number";
}

/** @internal */
export function sizeOf(pool: PgPool): number {
  return pool.options?.max ?? DEFAULT_SIZE;
}

/** Returns whether a caller is waiting for another one to release its connection. @internal */
export function isFull(pool: PgPool): boolean {
  const { idleCount, totalCount = 0, waitingCount = 0 } = pool;
  return waitingCount > idleCount + sizeOf(pool) - totalCount;
}

/** Returns whether `error` is that of the pool's own `query_timeout`. @internal */
export function isQueryTimeout(error: unknown): boolean {
  return /read timeout/.test(`${error}`);
}

/**
 * Sends a statement and returns the connection. As in `pool.query`, a failure removes it from the pool. A lock timeout
 * does not, or each retry would open a connection. If the statement times out, `canceller` cancels it.
 * @internal
 */
export async function queryAndRelease(
  client: Pooled,
  text: string,
  values: unknown[],
  timeout: Timeout,
  canceller?: Canceller,
): Promise<Rows> {
  const sent = performance.now();
  let isAbandoned = false;
  let fail!: (error: unknown) => void;
  let settle!: () => void;
  const release = (error?: unknown) => {
    client.release(error);
    client.off?.("error", fail);
  };

  try {
    const result = await new Promise<Rows>((resolve, reject) => {
      fail = reject;
      settle = onAbort(timeout, () => {
        isAbandoned = true;
        reject(timedOut("PostgreSQL", true));
      });
      client.on?.("error", fail);
      client.query(text, values).then(resolve, reject);
    });
    release();
    return result;
  } catch (error) {
    if (isAbandoned || isQueryTimeout(error)) {
      void Promise.resolve(canceller?.cancel(client, performance.now() - sent)).then(() => {
        release(error);
        // With `pipeline: true`, the client would wait for the reply before it closes.
        client.connection?.stream?.destroy?.();
      });
    } else {
      release(isLockTimeout(error) ? undefined : error);
    }
    throw error;
  } finally {
    settle();
  }
}

/** Removes the idle connections that are silent. They tend to die together, and each would cost an attempt. @internal */
export function pingIdle(pool: PgPool): void {
  for (let left = pool.idleCount; left > 0; left--) {
    pool
      .connect()
      .then((client) => queryAndRelease(client, "SELECT 1", [], { signal: AbortSignal.timeout(PING_TIMEOUT) }))
      .catch(() => {});
  }
}
