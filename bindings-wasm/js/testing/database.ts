// What the option `database` does: it adds points, detects blocking, and removes the fences' rows.
import type { EventEmitter } from "node:events";

import { sqlStateOf } from "../stores/postgres/sqlstate.js";
import { isPgPool } from "../stores/postgres/pool.js";
import { beingSent } from "./own-statement.js";
import { type Side, type Thrown, currentSide, outsideOfSides } from "./side.js";

interface Queryable {
  query(...args: any[]): any;
}

interface PoolClient extends Queryable, EventEmitter {
  connect(): Promise<unknown>;
  end(): Promise<unknown>;
}

interface Pool extends Queryable, EventEmitter {
  readonly Client: new (options: object) => PoolClient;
  readonly options: { max: number; onConnect?(client: PoolClient): unknown };
  readonly totalCount: number;
  readonly idleCount: number;
  readonly waitingCount: number;
}

const WAITERS = `SELECT 1 FROM pg_stat_activity
  WHERE datname = current_database() AND cardinality(pg_blocking_pids(pid)) > 0`;

const REMOVE_FENCE =
  "DELETE FROM tenure_v1_fence WHERE key = sha256($1) AND set_config('lock_timeout', '30s', true) IS NOT NULL";

const UNDEFINED_TABLE = "42P01";

const NO_POOL =
  "the option database must be a Pool of pg, such as the one below Drizzle, Kysely or Prisma: with another client, " +
  "call checkpoint and pass isBlocked";

/** The application's pool, for the length of one exploration. @internal */
export class Database {
  hasSeenFencedCall = false;
  readonly #pool: Pool;
  /** A connection outside of the pool, which the sides may exhaust. */
  readonly #own: PoolClient;
  /** The latest statement on that connection, which takes one at a time. */
  #latest: Promise<unknown> = Promise.resolve();
  /** The function that restores each hooked pool or client. */
  readonly #hooked = new Map<Queryable, () => void>();
  /** The removal of each fence that the current schedule has used. */
  readonly #removals = new Map<string, Promise<void>>();
  #failure: Thrown | undefined;

  constructor(given: unknown) {
    const pool = Object(given) as Pool;
    if (!isPgPool(pool) || typeof pool.Client !== "function") throw new TypeError(NO_POOL);

    this.#pool = pool;
    this.#own = new pool.Client(pool.options);
    // The next statement fails too, and reports it.
    this.#own.on("error", () => {});
  }

  /** Connects, and adds the hooks. Call `close` also if this fails. */
  async open(): Promise<void> {
    await this.#own.connect();
    // These may choose the schema, and so the fence's table.
    await this.#pool.options.onConnect?.(this.#own);
    for (const listener of this.#pool.listeners("connect")) await listener.call(this.#pool, this.#own);

    this.#hook(this.#pool);
    this.#pool.on("acquire", this.#hook);
  }

  async close(): Promise<void> {
    this.#pool.off("acquire", this.#hook);
    for (const restore of this.#hooked.values()) restore();
    await this.#own.end();
  }

  beginSchedule(): void {
    this.#removals.clear();
  }

  /** Removes the row of the fence `name`, unless this schedule has used it. A failure goes to `throwIfFailed`. */
  useFence(name: string): Promise<void> {
    const removal = this.#removals.get(name) ?? this.#removeFence(name);
    this.#removals.set(name, removal);
    return removal;
  }

  throwIfFailed(): void {
    if (this.#failure) throw this.#failure.cause;
  }

  async isBlocked(): Promise<boolean> {
    const { waitingCount, idleCount, totalCount, options } = this.#pool;
    if (waitingCount > 0 && idleCount === 0 && totalCount >= options.max) return true;

    const { rows } = await this.#query(WAITERS);
    return rows.length > 0;
  }

  async #removeFence(name: string): Promise<void> {
    try {
      await this.#query(REMOVE_FENCE, [new TextEncoder().encode(name)]);
    } catch (cause) {
      // An application that keeps its fences in its own tables need not have Tenure's.
      if (sqlStateOf(cause) !== UNDEFINED_TABLE) this.#failure ??= { cause };
    }
  }

  #query(text: string, values: unknown[] = []): Promise<{ rows: unknown[] }> {
    // A listener for `connect` may have given the connection checkpoints.
    const result = this.#latest.then(() => outsideOfSides(() => this.#own.query(text, values)));
    this.#latest = result.catch(() => {});
    return result;
  }

  readonly #hook = (target: Queryable): void => {
    if (this.#hooked.has(target)) return;

    const { query } = target;
    const isInherited = !Object.hasOwn(target, "query");
    this.#hooked.set(target, () => {
      if (isInherited) Reflect.deleteProperty(target, "query");
      else target.query = query;
    });

    target.query = (...args) => {
      const send = () => query.apply(target, args);
      const side = currentSide();
      // A side that has been abandoned must be able to roll back.
      if (!side?.isRunning || !returnsPromise(args)) return send();
      if (!beingSent.getStore()) return withPoints(side, args[0]?.text ?? args[0], send);

      // The call's observer adds the points of Tenure's own statements.
      this.hasSeenFencedCall = true;
      return send();
    };
  };
}

/** A cursor or a callback cannot wait for a point. `pool.query` uses a callback, after it has passed its own point. */
function returnsPromise(args: any[]): boolean {
  return ![args.at(-1), args[0]?.callback, args[0]?.submit].some((each) => typeof each === "function");
}

async function withPoints(side: Side, statement: string, send: () => Promise<any>): Promise<unknown> {
  await side.reach(`before ${statement}`);
  const result = await send();

  if (result?.command === "COMMIT") {
    side.reportStep("commits");
    await side.reach("after it commits", { isOwn: true });
  } else {
    await side.reach(`after ${statement}`);
  }
  return result;
}
