import type { TimedOut } from "../generated/types.js";
import type { Latency } from "../lease/owner.js";
import { wasm } from "../wasm/module.js";
import type { Micros } from "../base/vocabulary.js";

/** Knows which TTLs are too short for the link to the store. A request's timeout grows with its TTL. */
export class SlowLink {
  #longest: TimedOut | undefined;

  get isSlow(): boolean {
    return this.#longest !== undefined;
  }

  suits(ttl: Micros): boolean {
    return this.#longest === undefined || ttl > this.#longest.limit;
  }

  record(ttl: Micros, { duration, timedOut }: Latency): void {
    if (!timedOut && !this.isSlow) return;
    this.#longest = wasm().slow_link_after(this.#longest, { limit: ttl, after: duration }, timedOut);
  }
}
