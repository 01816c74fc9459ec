// Runs a callback under a lease that was acquired for it, and releases the lease.
import type { HeldLease } from "../lease/held-lease.js";
import { LeaseGroup } from "../lease/lease-group.js";
import type { Turn } from "./period.js";
import { workHook } from "../base/work-hook.js";

type AnyLease = HeldLease | LeaseGroup;
type Callback<Lease, T> = (lease: Lease) => T | PromiseLike<T>;

/** Calling a generator function runs nothing, so its body would run without the lock. @internal */
export function refuseGenerator(callback: object): void {
  if (!Object.prototype.toString.call(callback).endsWith("GeneratorFunction]")) return;
  throw new TypeError("a generator would run after the release: acquire the lock inside it");
}

/** Runs `callback` under `lease` and releases it, unless `signal` has aborted since the grant. @internal */
export function runUnder<Lease extends AnyLease, T>(
  lease: Lease,
  signal: AbortSignal | undefined,
  callback: Callback<Lease, T>,
): Promise<T> {
  return lease instanceof LeaseGroup ? runUnderGroup(lease, signal, callback) : run(lease, signal, callback, release);
}

/** After a loss, the rest of a group still protects the work, so it is released only once that has stopped. */
function runUnderGroup<Group extends AnyLease, T>(
  group: Group,
  signal: AbortSignal | undefined,
  callback: Callback<Group, T>,
): Promise<T> {
  let work: Promise<T> | undefined;
  let hasStopped = false;

  const start = () => {
    const returned = callback(group);
    if (!mayBePromise(returned)) return returned;
    work = Promise.resolve(returned).finally(() => (hasStopped = true));
    return work;
  };
  const releaseAfterWork = () => {
    if (!work || hasStopped) return release(group);
    void Promise.allSettled([work]).then(() => release(group));
    return undefined;
  };
  return run(group, signal, start, releaseAfterWork);
}

async function run<Lease extends AnyLease, T>(
  lease: Lease,
  signal: AbortSignal | undefined,
  callback: Callback<Lease, T>,
  releaseAfterFailure: (lease: Lease) => Promise<unknown> | undefined,
): Promise<T> {
  let result: T;
  try {
    if (signal?.aborted) throw signal.reason;
    lease.throwIfLost();
    result = await untilLost(lease, callback(lease));
    if (lease.transactions) await lease.transactions.close();
    lease.throwIfLost();
  } catch (error) {
    // Tasks that the callback has started may still be running.
    lease.stopWork(error);
    try {
      if (lease.transactions) await lease.transactions.close(error);
    } finally {
      await releaseAfterFailure(lease);
    }
    throw error;
  }

  await ("done" in lease ? recordJob(lease as Turn) : lease.release());
  lease.workEnded();
  lease.throwIfGone();
  return result;
}

function untilLost<T>(lease: AnyLease, returned: T | PromiseLike<T>): T | PromiseLike<T> {
  if (!mayBePromise(returned)) return returned;

  const work = Promise.resolve(returned);
  workHook.onWork?.(work);
  return Promise.race([work, lease.lost()]);
}

async function recordJob(turn: Turn): Promise<void> {
  try {
    await turn.done();
  } finally {
    // A task of the callback may have made the lease's first fenced call meanwhile.
    if (turn.transactions) await turn.transactions.close();
  }
}

function release(lease: AnyLease): Promise<boolean> {
  return lease.release();
}

function mayBePromise(value: unknown): boolean {
  return Object(value) === value;
}
