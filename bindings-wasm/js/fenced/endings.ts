// How a client's adapter tells an attempt that a transaction has ended otherwise than the client has reported.

const FAILED_LATE = "a statement failed after its block had returned: await every statement in the block";

/** The transaction was rolled back, although its work has succeeded. @internal */
export class RolledBackError extends Error {
  constructor(reason = FAILED_LATE) {
    super(`the fenced transaction was rolled back, because ${reason}`);
  }
}

/** The client has failed after the server confirmed the commit. `cause` is its error. @internal */
export class AfterCommitError extends Error {}

/** Runs `transaction`, and wraps an error that follows its call of `committed`. @internal */
export async function notingCommit(transaction: (committed: () => void) => PromiseLike<unknown>): Promise<void> {
  let hasCommitted = false;
  try {
    await transaction(() => (hasCommitted = true));
  } catch (error) {
    throw hasCommitted ? new AfterCommitError("the client failed after the commit", { cause: error }) : error;
  }
}
