import type { FenceOffer } from "../generated/types.js";
import type { Micros } from "../base/vocabulary.js";
import type { FencedQueue } from "./queue.js";

/** What is known of a transaction that has ended. @internal */
export type CommitState = "committed" | "notCommitted" | "unknown";

/** For whom a call runs: a lease, or a received token, which lacks the optional members. @internal */
export interface Caller {
  /** Sorted by their bytes, so that two calls cannot deadlock. */
  readonly claims: FenceOffer[];
  /** Read it only after `check` has passed. */
  readonly defaultTimeout: Micros;
  readonly queue: FencedQueue;
  /** The pools through which the tokens have been installed. */
  readonly installed?: WeakSet<object>;
  /** Reports a failure that must not become the call's error. It never throws. */
  warn(message: string): void;
  /** Throws if no further block may begin. */
  check?(): void;
  blockBegan?(): void;
  /** Follows each `blockBegan`. */
  transactionEnded?(state: CommitState): void;
}
