// Runs a callback under a lease that was acquired for it, and releases the lease.
import type { HeldLease } from "../lease/held-lease.js";
import { LeaseGroup } from "../lease/lease-group.js";
import type { Turn } from "./period.js";
import { workHook } from "../base/work-hook.js";

/** Calling a generator function runs nothing, so its body would run without the lock. @internal */
export function refuseGenerator(callback: object): void {
  if (!Object.prototype.toString.call(callback).endsWith("GeneratorFunction]")) return;
  throw new TypeError("a generator would run after the release: acquire the lock inside it");
}

/** Runs `callback` under `lease` and releases it, unless `signal` has aborted since the grant. @internal */
export async function runUnder<Lease extends HeldLease | LeaseGroup, T>(
  lease: Lease,
  signal: AbortSignal | undefined,
  callback: (lease: Lease) => T | PromiseLike<T>,
): Promise<T> {
  let running: Promise<T> | undefined;
  let result: T;
  try {
    if (signal?.aborted) throw signal.reason;
    lease.throwIfLost();
    const returned = callback(lease);
    if (Object(returned) === returned) running = Promise.resolve(returned);
    if (running) workHook.onWork?.(running);
    if (running && lease instanceof LeaseGroup) running = running.finally(() => (running = undefined));
    result = await (running ? Promise.race([running, lease.lost()]) : returned);
    if (lease.transactions) await lease.transactions.close();
    lease.throwIfLost();
  } catch (error) {
    // Tasks that the callback has started may still be running.
    lease.stopWork(error);
    try {
      if (lease.transactions) await lease.transactions.close(error);
    } finally {
      const release = () => lease.release();
      // After a loss, the rest of a group still protects the work until that has stopped.
      if (running && lease instanceof LeaseGroup) void running.then(release, release);
      else await release();
    }
    throw error;
  }

  try {
    await ("done" in lease ? (lease as Turn).done() : lease.release());
  } finally {
    // A task of the callback may have made the lease's first call while a period was recorded.
    if (lease.transactions) await lease.transactions.close();
  }
  lease.workEnded();
  lease.throwIfGone();
  return result;
}
