// A clock that keeps counting while the host is suspended, and never goes backwards.
//
// In Cloudflare Workers it can lag. After a computation, the runtime may advance its clocks only as far as the next
// timer, and a lease always has one within a second. They catch up a second at a time, and I/O that completes meanwhile
// sees an early time.
import { sharedByCopies } from "../base/copies.js";
import type { Instant } from "../base/vocabulary.js";

/** How far the readings of the two clocks may differ by chance, in milliseconds. */
const NOISE = 20;

/** The time that may have passed without being counted yet, in µs. A machine subtracts it from every TTL. */
export const UNCOUNTED = (NOISE + 1) * 1_000;

/** The longest step that is counted, in ms. It ends any lease, and keeps readings exact after jumps from 1970 to today. */
const MAX_STEP = 366 * 86_400_000;

/** How far a reading may lag, in ms, as between the requests of a Worker. One further back is from another clock. */
const MAX_LAG = 1_000;

/**
 * Adds up the steps of the monotonic clock, and time that only a reference clock has seen. The wall clock is one,
 * because many monotonic clocks stop during a suspend. A clock that jumps forward ends leases early. One that jumps back,
 * as when a test removes its fake timers, changes nothing.
 */
export class Clock {
  readonly #monotonic: Source;
  readonly #references: Source[];
  #elapsed = 0;
  #latest = 0;

  /** Each function reads a clock, in ms. */
  constructor(monotonic: () => number, ...references: (() => number)[]) {
    this.#monotonic = new Source(monotonic);
    this.#references = references.map((read) => new Source(read));
  }

  now(): Instant {
    let step = this.#monotonic.step();
    if (step < -MAX_LAG) step = 0;
    for (const reference of this.#references) {
      reference.lead += reference.step();
      if (reference.lead > step + NOISE) step = reference.lead;
    }
    for (const reference of this.#references) reference.lead = Math.max(reference.lead - step, 0);
    this.#elapsed += Math.min(step, MAX_STEP);
    return (this.#latest = Math.max(this.#latest, Math.floor(this.#elapsed * 1_000)));
  }
}

class Source {
  /** The time that this clock has seen and that is not counted yet. */
  lead = 0;
  #last: number;

  constructor(private readonly read: () => number) {
    this.#last = read();
  }

  /** Returns the time since the last call. */
  step(): number {
    const before = this.#last;
    this.#last = this.read();
    return this.#last - before;
  }
}

/** The clock of all drivers. The monotonic clock as it was at load time goes on while fake timers stop the others. */
export const clock = sharedByCopies(
  "clock",
  new Clock(
    () => performance.now(),
    () => Date.now(),
    performance.now.bind(performance),
  ),
);
