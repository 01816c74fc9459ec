import { printable, recogniseCopies } from "../base/errors.js";

/** Another transaction kept the fence locked, so the block of `fenced` did not run. The message says which. */
export class FenceTimeoutError extends Error {
  override readonly name = "FenceTimeoutError";
}

/**
 * The transaction of `fenced` may have committed. Either the server or the connection failed during the commit, and
 * `cause` is the client's error, or `atMost` has passed during the block of `LockManager.fenced`, which may still commit.
 */
export class CommitUnknownError extends Error {
  override readonly name = "CommitUnknownError";
}

recogniseCopies({ FenceTimeoutError, CommitUnknownError });

/** @internal */
export const NESTED =
  "fenced transactions of one lock cannot be nested on one database, because the inner one would wait for the " +
  "outer one: use the outer transaction, or end it first";

/** @internal */
export const READER = "a reader has no token for writes, so it cannot run a fenced transaction: take the write lock";

/** Returns the text of anything that was thrown. @internal */
export function messageOf(error: unknown): string {
  const message = (error as Partial<Error> | undefined)?.message ?? error;
  return typeof message === "string" ? message : "an error without a message";
}

/** Names the lock in a message. @internal */
export function about(lock: string, message: string): string {
  return `lock "${printable(lock)}": ${message}`;
}
