import type { Timing } from "./driver.js";
import type { Owner } from "./owner.js";
import type { PermitStore } from "../base/store.js";
import type { Token } from "../base/vocabulary.js";

/** What distinguishes a request from that for a plain lock. */
export interface Role {
  readonly shared?: boolean;
  /** Set for a lock or a reader, but not for a candidate, a slot, a whole permit or a waiter's entry. */
  readonly takesTurns?: boolean;
  /**
   * Set for a permit that is one lease. It stays out of the manager's queue for the name, where it would hold back
   * readers while it waits for a slot. Its caller has another way after a permanent refusal, so that is not reported.
   */
  readonly permit?: PermitStore;
  /** For a slot, the name of its semaphore. */
  readonly semaphore?: string;
  /** Replaces the caller's timing, for a waiter's entry. */
  readonly timing?: Timing | undefined;
  /** Set for a writer's turnstile, which `query()` omits. */
  readonly hidden?: boolean;
  /** Called whenever it turns out to be behind another request, of this manager or at the store. */
  mustWait?(): void;
  /** Set for a writer that must keep new readers out. Each attempt has its own turnstile. */
  turnstileFor?(attempt: Owner): TurnstileHolder;
}

export interface TurnstileHolder {
  /** Called whenever the store finds the lock taken. */
  busy(holder: Token | undefined): void;
  /** Called when the wait has ended, in any way. Returns the turnstile's release, if that was held. */
  waited(): Promise<unknown> | undefined;
}
