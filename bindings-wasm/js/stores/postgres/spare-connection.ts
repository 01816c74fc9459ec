// One connection beside a `pg.Pool`, on which renewals and releases go while the pool is full.
import { CONNECT_TIMEOUT, KEEPALIVE } from "../timeouts.js";
import type { NoticeLog } from "./notices.js";
import { type PgClient, connectUntil } from "./own-client.js";
import { type PgPool, type Pooled, isFull } from "./pool.js";
import { isServerError } from "./server-errors.js";

type Query = (text: string) => PromiseLike<{ rows: object[] }>;

/**
 * What the pool's own set-up of a connection can change about a renewal. It has no row without a lease table, and
 * `random()` keeps it out of a proxy's cache.
 */
const SESSION = `SELECT json_build_array(current_database(), current_user, relnamespace::regnamespace::text,
  current_setting('synchronous_commit'))::text FROM pg_class WHERE oid = to_regclass('tenure_v1_lease') AND random() >= 0`;

/** The pause after a connect that has failed, in ms. */
const RETRY_PAUSE = 1_000;

/**
 * It is made from the pool's options, which skips the pool's set-up, such as a `SET search_path`. So it is used only if
 * its session turns out like the pool's. It opens when it is first needed, and closes when the pool shrinks or ends.
 * @internal
 */
export class SpareConnection {
  /** Called when `take` is worth another call. */
  onIdle: (() => void) | undefined;
  readonly #pool: PgPool;
  readonly #notices: NoticeLog;
  #isFit: boolean;
  #poolsSession: string | undefined;
  /** Set from the start of a connect. It closes the connection. */
  #lifetime: AbortController | undefined;
  #client: Pooled | undefined;
  #isTaken = false;
  #closesWhenIdle = false;
  #retryAt = 0;

  constructor(pool: PgPool, notices: NoticeLog) {
    this.#pool = pool;
    this.#notices = notices;
    this.#isFit = typeof pool.Client === "function";
  }

  /** Whether nothing has ruled it out so far. */
  get isFit(): boolean {
    return this.#isFit;
  }

  /** Whether `readPool` is due. Once the pool is full, it would be too late. */
  get needsPoolsSession(): boolean {
    return this.#isFit && this.#poolsSession === undefined;
  }

  /** Reads the session of the pool, on which `query` runs. */
  async readPool(query: Query): Promise<void> {
    try {
      this.#poolsSession = await sessionOf(query);
    } catch (error) {
      const cannotTell = isServerError(error) && /^(0A|42)/.test(error.code);
      if (!cannotTell) throw error;
      this.#isFit = false;
    }
  }

  is(client: Pooled): boolean {
    return client === this.#client;
  }

  /** Returns the connection if it is idle, to be released like one of the pool. Begins to open it if it is closed. */
  take(): Pooled | undefined {
    if (!this.#isFit || this.#poolsSession === undefined || this.#pool.ending) return undefined;
    if (!this.#lifetime && performance.now() >= this.#retryAt) void this.#open();
    if (!this.#client || this.#isTaken) return undefined;

    this.#isTaken = true;
    return this.#client;
  }

  /** A statement in flight ends first. A later `take` opens it again. */
  close(): void {
    if (this.#isTaken) this.#closesWhenIdle = true;
    else this.#lifetime?.abort();
  }

  async #open(): Promise<void> {
    const lifetime = this.#beginLifetime();
    const close = () => lifetime.abort();
    const timer = setTimeout(close, CONNECT_TIMEOUT);
    timer.unref?.();

    try {
      const client = new this.#pool.Client!(this.#pool.options);
      client.on("error", close);
      await connectUntil(client, lifetime.signal);
      this.#isFit = (await sessionOf((text) => client.query(text))) === this.#poolsSession;
      if (this.#isFit && !lifetime.signal.aborted) this.#adopt(client, close);
      else close();
    } catch {
      // The request reports what the pool says.
      this.#retryAt = performance.now() + RETRY_PAUSE;
      close();
    } finally {
      clearTimeout(timer);
    }
  }

  #beginLifetime(): AbortController {
    const closeUnlessNeeded = () => {
      if (this.#pool.ending || !isFull(this.#pool)) this.close();
    };
    this.#pool.on?.("remove", closeUnlessNeeded);

    this.#lifetime = new AbortController();
    this.#lifetime.signal.addEventListener("abort", () => {
      this.#pool.off?.("remove", closeUnlessNeeded);
      this.#lifetime = undefined;
      this.#client = undefined;
      this.#isTaken = false;
      this.#closesWhenIdle = false;
    });
    return this.#lifetime;
  }

  #adopt(client: PgClient, close: () => void): void {
    client.connection?.stream?.setKeepAlive?.(true, KEEPALIVE);
    this.#notices.watch(client);

    const release = (error?: unknown) => {
      // It may have failed meanwhile.
      if (this.is(pooled)) {
        this.#isTaken = false;
        if (error || this.#closesWhenIdle) close();
      }
      this.onIdle?.();
    };
    const pooled = Object.assign(client, { release }) as unknown as Pooled;
    this.#client = pooled;
    this.onIdle?.();
  }
}

async function sessionOf(query: Query): Promise<string | undefined> {
  const [row] = (await query(SESSION)).rows;
  return row && `${Object.values(row)[0]}`;
}
