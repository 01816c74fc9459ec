import { clock } from "../runtime/clock.js";
import type { Driver } from "../lease/driver.js";
import type { Streak } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import type { Instant } from "../base/vocabulary.js";

/**
 * Leaves a lock free at intervals while it passes among local waiters, so that other processes get a turn (L13). A
 * signal does not reveal its deadline, so a waiter can time out during the pause.
 */
export class PauseForOthers {
  /** It is `undefined` until the first hand-off. */
  #streak: Streak | undefined;
  #end: Instant | undefined;

  /** When the current pause ends, if there is one. */
  get end(): Instant | undefined {
    return this.#end !== undefined && clock.now() < this.#end ? this.#end : undefined;
  }

  granted(): void {
    this.#streak &&= wasm().streak_after(this.#streak, clock.now());
  }

  /** Records that another process has had a turn. */
  refused(): void {
    this.#streak &&= wasm().streak_after(this.#streak, undefined);
  }

  released(holder: Driver): void {
    // The memory store wakes other managers before it confirms a release, and a pause would stall under fake timers.
    if (holder.store.backend?.memory) return;

    const passedOn = holder.passOn(this.#streak ?? { followsOwnHolder: false });
    if (!passedOn) return;
    this.#streak = passedOn.streak;
    if (passedOn.pause !== undefined) this.#end = clock.now() + passedOn.pause;
  }
}
