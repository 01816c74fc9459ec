import { printable, recogniseCopies } from "../errors.js";

/** Another transaction kept the fence locked, so the block of `fenced` did not run. The message says which. */
export class FenceTimeoutError extends Error {
  override readonly name = "FenceTimeoutError";
}

/** The connection failed during the commit of `fenced`, which may have taken effect. `cause` is the client's error. */
export class CommitUnknownError extends Error {
  override readonly name = "CommitUnknownError";
}

recogniseCopies({ FenceTimeoutError, CommitUnknownError });

/** Names the lock in a message. @internal */
export function about(lock: string, message: string): string {
  return `lock "${printable(lock)}": ${message}`;
}
