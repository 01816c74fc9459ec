import { Alarm } from "../runtime/alarm.js";
import { clock } from "../runtime/clock.js";

/** A timeout that also counts the time for which the host was suspended. */
export class Timer {
  readonly #alarm: Alarm = new Alarm(() => (clock.now() < this.#due ? this.#alarm.set(this.#due) : this.#action()));
  #due = Infinity;
  #action = () => {};

  /** Replaces the pending action. `delay` is in ms, and may be `Infinity`. */
  set(delay: number, action: () => void): void {
    this.#action = action;
    this.#alarm.set((this.#due = clock.now() + delay * 1_000));
  }

  clear(): void {
    this.#alarm.clear();
  }
}
