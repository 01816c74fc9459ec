// The options of `LockManager` and `Election`.

/** Says which request to the store failed. */
export interface ErrorContext {
  /** The name of the lock. */
  lock: string;
  /** The kind of request, such as `acquire`, `renew` or `release`, or `record` for the record of a period. */
  request: string;
}

/** How one request has ended. */
export interface RequestEnd {
  /** The name of the lock, or the first of several. It is empty if the request was refused before it had a name. */
  lock: string;
  /**
   * More outcomes may be added.
   *
   * - `released`: the lease was held until its release, whether or not the work succeeded.
   * - `lost`: it ended before that, also by `atMost` or `close`.
   * - `detached`: a ticket has taken it.
   * - `granted`: a transaction has its lock. The library does not see when that ends, so `heldMs` is 0.
   * - `busy`: the lock was held, with `ifAvailable` or until `AbortSignal.timeout` ended the wait.
   * - `cancelled`: another signal or `close` ended the wait.
   * - `failed`: the arguments were invalid, or the store refused, failed or did not answer before the timeout.
   */
  outcome: "released" | "lost" | "detached" | "granted" | "busy" | "cancelled" | "failed";
  /** From the call until the grant, or without one until the end. */
  waitedMs: number;
  /** From the grant until the lease was lost or its release ended. It is 0 without a grant. */
  heldMs: number;
  /** For a request with a period, once its record was read: whether the job succeeded, did not, or was not due. */
  job?: "done" | "failed" | "not_due";
}

/** The timing of a lease, in milliseconds, and the hooks of its request. */
export interface LeaseOptions {
  /**
   * The lease's TTL. It is renewed automatically; a crashed holder is replaced after about this long. Default: 30 s.
   */
  ttl?: number | undefined;
  /**
   * How long before it expires a lease that cannot be renewed aborts its signal. Default: a tenth of `ttl`, limited to
   * between 100 ms and 5 s.
   */
  grace?: number | undefined;
  /**
   * By how much the clock rates of this machine and the store may differ, in parts per million. The holder relies on
   * that much less of each `ttl`. A bound that leaves no room for renewals is a `RangeError`. Default: 1,000.
   */
  driftPpm?: number | undefined;
  /**
   * In Node, on `redis()` and `postgres()`, a lease that lives until its first renewal records its host, process ID and
   * start for `tenure status`. A process records 64 leases at a time. `false` turns that off, but has no effect on a
   * store from `identify()` of `tenure/admin`.
   */
  identify?: boolean | undefined;
  /**
   * Called for each request to the store that fails, including those that are retried. Without it, a wait that keeps
   * failing is reported once with `console.warn`. So is a refused renewal. A failure goes to the `onError` of each of
   * the manager's waiters for that lock, except in Cloudflare Workers.
   */
  onError?: ((error: Error, context: ErrorContext) => void) | undefined;
  /**
   * Called once for each request or campaign, when its lease has ended or it has ended without one. A request's own hook
   * replaces the manager's. What it throws goes to `console.error`.
   */
  onRequestEnd?: ((end: RequestEnd) => void) | undefined;
}

/** Defaults for all requests of a manager or an election. */
export interface ManagerOptions extends LeaseOptions {
  /**
   * Receives the warnings about unknown options, callbacks that cannot see a `null` lease, requests that seem to be
   * nested, waits that have lasted a whole `ttl`, scheduled jobs, such as an unexpected skip, and failures after the
   * commit of `fenced`, and those of a store that is given as a URL. Default: `console.warn`.
   */
  onWarning?: ((message: string) => void) | undefined;
}

/** Options for one lock request. */
export interface LockOptions extends LeaseOptions {
  /**
   * Cancels the wait, and the check whether a scheduled job is due. The request rejects when it has cleaned up at the
   * store, or after 1 s. It does not end a lease that was granted.
   *
   * If it aborts while a scheduled job runs, that job is not recorded as done, unless it has `atLeast` or `noRetry`. A
   * `TimeoutError`, as from `AbortSignal.timeout`, counts only if the job then reads the signal. Limit the job with
   * `atMost`.
   */
  signal?: AbortSignal | undefined;
  /**
   * Does not wait for another holder: the lease is `null` if the store says that the lock is held, or this manager
   * holds it. The request skips the manager's queue and its pause for other processes, but if an earlier request has
   * only just asked the store, it awaits that answer first.
   */
  ifAvailable?: boolean | undefined;
  /** For `"shared"`, see `RequestOptions`. */
  mode?: "exclusive" | undefined;
  /** Stealing a lock is not supported. */
  steal?: false | undefined;
}

/** How a name is held. The default is exclusively. */
export interface ModeOptions {
  /** `"shared"` lets in other readers, but no exclusive holder. A lock without readers stores nothing extra. */
  mode?: "exclusive" | "shared" | undefined;
  /** Makes the lock a semaphore with at most this many holders, from 1 to 128. */
  limit?: number | undefined;
  /**
   * Takes only the semaphore's slot, so that an exclusive lock of the same name does not exclude it. A store without a
   * shared mode needs this.
   */
  slotsOnly?: boolean | undefined;
}

/** One name of `requestAll`. */
export interface LockMember extends ModeOptions {
  name: string;
}

/** One period of your own calendar, as dates or milliseconds since 1970. Fractions of a second are dropped. */
export interface PeriodBounds {
  /** The time for which the job is scheduled. */
  start: Date | number;
  /** The start of the next period. */
  end: Date | number;
}

/**
 * Limits how often a job runs on all machines together. Times are in milliseconds.
 *
 * The store records until when the job is done, as for `tenure run --once-per`. A record more than two periods ahead,
 * and for `period` also more than a year, gives a `RangeError`. Requests for the record are retried for the longer of
 * 30 s and `ttl`. After the job, neither `signal` nor a lost lease ends those retries.
 */
export interface PeriodOptions {
  /** The lease is `null` if the job has succeeded in this period. Periods are whole seconds, from 1970 in UTC. */
  oncePer?: number | undefined;
  /** Moves the start of the periods of `oncePer`. */
  offset?: number | undefined;
  /** Instead of `oncePer`: the lease is `null` if the job has succeeded in this period. */
  period?: PeriodBounds | undefined;
  /** With `oncePer` or `period`, a run that fails counts too. */
  noRetry?: boolean | undefined;
  /** The lease is `null` if a run started less than this long ago. */
  atLeast?: number | undefined;
  /** When the job was scheduled, if it may start late. Default: now, or the start of `period`. */
  due?: Date | number | undefined;
}

/** Options for `requestAll` and `acquireAll`. */
export interface MultiOptions extends Omit<LockOptions, "mode"> {
  /**
   * Ends and releases the lease this many milliseconds after its last name is granted. Its signal aborts one grace
   * period earlier. A `grace` that does not fit, or a default that is longer, is shortened to half of this time.
   */
  atMost?: number | undefined;
}

/** All options for `request` and `acquire`. */
export interface RequestOptions extends MultiOptions, ModeOptions, PeriodOptions {}
