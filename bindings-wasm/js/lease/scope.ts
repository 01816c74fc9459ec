// The end of an `await using` scope, which reports a loss.
import type { LeaseTransactions } from "./hook.js";

/** A single lease, or a group. */
interface Scoped {
  readonly transactions?: LeaseTransactions;
  readonly isReliedOn: boolean;
  release(): Promise<boolean>;
  throwIfLost(): void;
  throwIfGone(): void;
  workEnded(): void;
}

const endings = new WeakMap<Scoped, Promise<void>>();

/** Releases `lease`, and rejects if it was lost. A further call only waits for the first. @internal */
export function leaveScope(lease: Scoped): Promise<void> {
  const earlier = endings.get(lease);
  if (earlier) return earlier.catch(() => {});

  const { isReliedOn } = lease;
  const ending = end(lease).catch((error: unknown) => {
    if (isReliedOn || !lease.transactions?.excuse(error)) throw error;
  });
  endings.set(lease, ending);
  return ending;
}

async function end(lease: Scoped): Promise<void> {
  try {
    if (lease.transactions) await lease.transactions.close();
    lease.throwIfLost();
  } finally {
    await lease.release();
    lease.workEnded();
  }
  lease.throwIfGone();
}
