// The public types of an exploration.
import type { Store } from "../base/store.js";

/** How a function under test has ended. After `lease_lost`, whatever it had written stays written. */
export type Outcome<T = unknown> =
  | { readonly ok: true; readonly kind: "returned"; readonly value: T; readonly error?: undefined }
  | { readonly ok: false; readonly kind: ErrorKind; readonly value?: undefined; readonly error: unknown };

/** The errors that a pause may cause. */
export type ErrorKind = "stale_token" | "lease_lost" | "fence_timeout";

/** What an exploration that passed has covered. */
export interface Report {
  readonly schedules: number;
  /** The number of schedules in which one side had to wait for the other. */
  readonly blocked: number;
}

/** A `Pool` of `pg`, without a dependency on its types. */
interface PgPool {
  readonly waitingCount: number;
  connect(): PromiseLike<unknown>;
}

/** Each function may be `async`. Times are in milliseconds. */
export interface ExploreOptions<T = unknown, R = T> {
  /**
   * Resets the data. Each schedule has a new store, whose tokens start at 1, so without `database` it must empty the
   * fences too.
   */
  setup: () => unknown;
  /** The function to pause. It must take its locks in `store`. */
  work: (store: Store) => T | PromiseLike<T>;
  /** Fails by throwing, or by returning a falsy value other than `undefined`. */
  check: (paused: Outcome<T>, rival: Outcome<R>) => unknown;
  /** The function that takes the lock over. Default: `work`. */
  rival?: ((store: Store) => R | PromiseLike<R>) | undefined;
  /**
   * The pool that the work uses. The test then has a point before and after each statement and after each commit, and
   * detects a blocked side. In each schedule it removes a name's row from the fence before that name's first use.
   */
  database?: PgPool | undefined;
  /**
   * Returns whether any statement in the database is waiting for a lock. The paused side then resumes, because its
   * transaction may be what the other side waits for.
   */
  isBlocked?: (() => boolean | PromiseLike<boolean>) | undefined;
  /**
   * How much longer than its slowest step a side must take to count as blocked. Default: 500, or never with
   * `database` or `isBlocked`.
   */
  blockedAfter?: number | undefined;
  /** Runs only the schedule that a failure has named. */
  replay?: string | undefined;
  /** The test fails if there are more schedules. Default: 10,000. */
  maxSchedules?: number | undefined;
  /** The test fails if it takes longer. Default: 5 minutes. */
  timeout?: number | undefined;
}
