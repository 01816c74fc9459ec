import { clock } from "./clock.js";
import type { Instant } from "./vocabulary.js";

/** The longest delay that `setTimeout` takes, in ms. */
const MAX_TIMEOUT = 2 ** 31 - 1;

/** Timers stop while the host is suspended, but leases do not. So the clock is checked this often, in µs. */
const MAX_SLEEP = 1_000_000;

/** One timer that rings no later than asked. It may ring earlier, so most calls to `set` need no new timer. */
export class Alarm {
  readonly #ring: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #due = Infinity;
  #background = false;

  constructor(ring: () => void) {
    this.#ring = () => {
      this.#due = Infinity;
      ring();
    };
  }

  /** When the alarm rings next, or `Infinity`. */
  get due(): Instant {
    return this.#due;
  }

  set(until: Instant): void {
    if (until === Infinity) return this.clear();
    // In a hidden page, Chrome runs a chain of timers only once a minute, so a single one must do.
    const hidden = globalThis.document?.hidden;
    if (this.#due <= until && !hidden) return;
    this.clear();
    const now = clock.now();
    this.#due = hidden ? until : Math.min(until, now + MAX_SLEEP);
    this.#timer = setTimeout(this.#ring, Math.min(Math.max(Math.ceil((this.#due - now) / 1_000), 0), MAX_TIMEOUT));
    if (this.#background) this.unref();
  }

  clear(): void {
    if (this.#due !== Infinity) clearTimeout(this.#timer);
    this.#due = Infinity;
  }

  /** From now on, the alarm does not keep the process alive. */
  unref(): void {
    this.#background = true;
    if (this.#due === Infinity) return;
    const { Deno } = globalThis as { Deno?: { unrefTimer(id: number): void } };
    if (typeof this.#timer === "number") Deno?.unrefTimer(this.#timer);
    else this.#timer?.unref?.();
  }
}
