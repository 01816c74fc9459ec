// A clock that keeps counting while the host is suspended, and never goes backwards.
import type { Instant } from "./vocabulary.js";

/** How far the readings of the two clocks may differ by chance, in milliseconds. */
const NOISE = 20;

/** The time that may have passed without being counted yet, in µs. A machine subtracts it from every TTL. */
export const UNCOUNTED = (NOISE + 1) * 1_000;

/**
 * Counts like the monotonic clock, and adds time that only the wall clock has seen, because many monotonic clocks stop
 * during a suspend. Setting the wall clock forward ends leases early; setting it back changes nothing.
 */
export class Clock {
  #offset: number;
  #suspended = 0;
  #latest = 0;

  constructor(
    private readonly monotonic = () => performance.now(),
    private readonly wall = () => Date.now(),
  ) {
    this.#offset = wall() - monotonic();
  }

  now(): Instant {
    const monotonic = this.monotonic();
    const offset = this.wall() - monotonic;
    if (offset > this.#offset + NOISE) this.#suspended += offset - this.#offset;
    if (offset > this.#offset + NOISE || offset < this.#offset) this.#offset = offset;
    this.#latest = Math.max(this.#latest, Math.floor((monotonic + this.#suspended) * 1_000));
    return this.#latest;
  }
}

/** The clock of all drivers. */
export const clock = new Clock();
