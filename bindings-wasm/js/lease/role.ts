import type { Timing } from "./driver.js";
import type { Owner } from "./owner.js";
import type { ListedRole } from "./shared.js";
import type { Token } from "../base/vocabulary.js";

/** What distinguishes a request from that for a plain lock. */
export interface Role extends ListedRole {
  /** Set for a lock or a reader, but not for a candidate, a slot, a whole permit or a waiter's entry. */
  readonly takesTurns?: boolean;
  /** For a slot, the name of its semaphore. */
  readonly semaphore?: string;
  /** Replaces the caller's timing, for a waiter's entry. */
  readonly timing?: Timing | undefined;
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
