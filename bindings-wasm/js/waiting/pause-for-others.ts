import { clock } from "../runtime/clock.js";
import type { Driver } from "../lease/driver.js";
import type { Instant } from "../base/vocabulary.js";

/**
 * Leaves a lock free at intervals while it passes among local waiters, so that other processes get a turn (L13). A
 * signal does not reveal its deadline, so a waiter can time out during the pause.
 */
export class PauseForOthers {
  #wasReleased = false;
  /** The first hand-off since the last pause. */
  #since: Instant | undefined;
  #end: Instant | undefined;

  /** When the current pause ends, if there is one. */
  get end(): Instant | undefined {
    return this.#end !== undefined && clock.now() < this.#end ? this.#end : undefined;
  }

  granted(): void {
    if (this.#wasReleased) this.#since ??= clock.now();
  }

  released(holder: Driver): void {
    this.#wasReleased = true;
    // The memory store wakes other managers before it confirms a release, and a pause would stall under fake timers.
    if (this.#since === undefined || holder.store.backend?.memory) return;
    const now = clock.now();
    const length = holder.pauseForOthers(now - this.#since);
    if (length !== undefined) [this.#since, this.#end] = [undefined, now + length];
  }
}
