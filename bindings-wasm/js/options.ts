// The options of `LockManager` and `Election`.

/** Says which request to the store failed. */
export interface ErrorContext {
  /** The name of the lock. */
  lock: string;
  /** The kind of request, such as `acquire`, `renew` or `release`. */
  request: string;
}

/** The timing of a lease, in milliseconds, and a hook for errors. */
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
   * Called for each request to the store that fails, including those that are retried. Without it, a wait that keeps
   * failing is reported once with `console.warn`.
   */
  onError?: ((error: Error, context: ErrorContext) => void) | undefined;
}

/** Defaults for all requests of a manager or an election. */
export interface ManagerOptions extends LeaseOptions {
  /** Receives the warnings of a store that is given as a URL. Default: `console.warn`. */
  onWarning?: ((message: string) => void) | undefined;
}

/** Options for one lock request. */
export interface LockOptions extends LeaseOptions {
  /** Cancels the wait. It has no effect once the lease is held. */
  signal?: AbortSignal | undefined;
  /** Does not wait for another holder: the lease is `null` if the lock is held. */
  ifAvailable?: boolean | undefined;
  /** Only exclusive locks are supported. */
  mode?: "exclusive" | undefined;
  /** Stealing a lock is not supported. */
  steal?: false | undefined;
}
