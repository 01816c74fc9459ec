// Makes the holders of a lock in a memory store lose their leases.
import { toName } from "../lease/arguments.js";
import { lifetimeOf } from "../base/lifetime.js";
import type { LockManager } from "../manager/lock-manager.js";
import { PendingCall } from "../base/pending-call.js";
import type { Call, Store } from "../base/store.js";
import type { MemoryBackend } from "../stores/memory.js";

/**
 * Makes every holder of a lock lose its lease at once, and frees the lock. Returns whether it was held.
 *
 * `store` is from `memory()`, or is a manager on such a store. The holders report the reason `sessionLost`, and their
 * managers stay open.
 */
export function lose(store: Store | LockManager, name: string): boolean {
  const lock = backendOf(store).lock(toName(name));
  const grants = Array.from(lock.grants());

  for (const [nonce, { call }] of grants) {
    lock.release(nonce);
    revealLoss(call);
  }
  return grants.length > 0;
}

/** Tells the lease that `call` has acquired of its loss. @internal */
export function revealLoss(call: Call): void {
  PendingCall.callerOf(call)?.handle({ kind: "sessionLost", nonce: call.request.nonce });
}

/** @internal */
export function backendOf(owner: Store | LockManager): MemoryBackend {
  const store = (lifetimeOf(owner)?.store ?? owner) as Store | undefined;
  const backend = store?.backend?.memory;
  if (!backend) throw new TypeError("lose() takes a store from memory(), or a LockManager on one");
  return backend as MemoryBackend;
}
