// How a client's adapter tells an attempt that a transaction has ended otherwise than the client has reported.

const BY_THE_BLOCK =
  "the block rolled it back, or a statement failed after the block had returned: throw an error to roll back, and " +
  "await every statement in the block";

/** The transaction was rolled back, although its work has succeeded. @internal */
export class RolledBackError extends Error {
  constructor(reason = BY_THE_BLOCK) {
    super(`the fenced transaction was rolled back, because ${reason}`);
  }
}

/** Whether this is how postgres.js or Kysely reports that the server has answered `COMMIT` with a rollback. @internal */
export function reportsRollback(error: unknown): boolean {
  const { code, name } = Object(error) as { code?: unknown; name?: unknown };
  return code === "TRANSACTION_ROLLED_BACK" || name === "AbortedTransactionError";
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
