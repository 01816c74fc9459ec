import type { Latency } from "../lease/owner.js";
import type { Micros } from "../base/vocabulary.js";

/** Knows which TTLs are too short for the link to the store. A request's timeout grows with its TTL. */
export class SlowLink {
  /** The longest TTL with which a request has timed out, and how long that request had. */
  #timeout: { ttl: Micros; after: Micros } | undefined;

  get isSlow(): boolean {
    return this.#timeout !== undefined;
  }

  suits(ttl: Micros): boolean {
    return this.#timeout === undefined || ttl > this.#timeout.ttl;
  }

  record(ttl: Micros, { duration, timedOut }: Latency): void {
    if (timedOut) {
      if (this.suits(ttl)) this.#timeout = { ttl, after: duration };
    } else if (this.#timeout && duration < this.#timeout.after) {
      this.#timeout = undefined;
    }
  }
}
