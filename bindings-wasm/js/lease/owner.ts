// A call owns its waiters, and in the end their attempts. An attempt owns its requests, and may have waiters of its own:
// a writer's waits for the turnstile, and a permit's for slots. So an attempt goes to a call with all that it holds.
import type { HeldLease } from "./held-lease.js";
import type { ErrorContext, LockOptions } from "../base/options.js";
import type { Instant, Micros } from "../base/vocabulary.js";

/** The options of one request, and what it belongs to. */
export type PartOptions = LockOptions & { readonly owner: Owner };

/** A call, or an attempt. */
export interface Owner {
  /** Whether its leases protect work. Until then, each is taken again after a loss. */
  readonly isComplete: boolean;
  /** Set for an attempt, whose pool must learn how its requests fare. */
  readonly observer?: Observer;
  /** Set for a call whose long waits get a warning. */
  readonly waitsSince?: Instant | undefined;
  /** Tells a call that its signal has ended a wait, and whether the store had said that the lock was held. */
  waitAborted?(wasBusy: boolean): void;
  add(part: Part): void;
  delete(part: Part): void;
}

/** A waiter, an attempt or a request, from its start until it sends nothing any more. */
export interface Part {
  /** Ends a wait. */
  cancel?(reason: unknown): void;
  /** Sends nothing more for its leases, and returns those that were held. */
  abandon?(): HeldLease[];
  /** Gives up its clean-up. */
  stop?(): void;
  /** Makes its timers run in the current asynchronous context. */
  restartTimers?(): void;
}

export interface Observer {
  record(outcome: Outcome): void;
  report(failure: Failure): void;
}

/** How a request to the store has ended. */
export interface Outcome {
  /** The latest error, unless the store has replied since. */
  readonly error: unknown;
  /** Whether a wait goes on, because the lock is busy or the request has failed. */
  readonly isBlocked: boolean;
  /** Set for the request of a wait. */
  readonly latency: Latency | undefined;
}

export interface Latency {
  readonly duration: Micros;
  readonly timedOut: boolean;
}

/** A failed request, on its way to the `onError` hooks. */
export interface Failure {
  readonly error: unknown;
  readonly context: ErrorContext;
  readonly isWaiting: boolean;
  /** The pools and hooks that it has reached. Each gets it once. */
  readonly reached: Set<unknown>;
}
