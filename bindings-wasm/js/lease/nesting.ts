// Warns of a request that may be waiting for its own caller. It cannot be rejected: a manager does not know its
// callers, and an inner request that nobody awaits is legal.
import { ChurningMap } from "../base/churning.js";
import { clock } from "../runtime/clock.js";
import { printable } from "../base/errors.js";
import { noteWarning } from "./long-waits.js";
import type { Warn } from "../stores/self-check.js";
import type { Instant, Micros } from "../base/vocabulary.js";

/** How many names a manager warns of. A program may have any number, and each warning is remembered. */
const MAX_NAMES = 10;

interface Waits {
  /** When each waiter began, oldest first. */
  readonly began: Map<object, Instant>;
  /** When the manager last acquired the name. A queue that moves is not stuck, however long it is. */
  grantedAt: Instant;
  /** Whether the manager has renewed a lease of the name since then. */
  isBehindOwnLease: boolean;
}

/** The waits of one manager. It needs no timer, because a holder that blocks them keeps renewing. */
export class NestingCheck {
  readonly #store: object;
  readonly #warn: Warn;
  readonly #waits = new ChurningMap<string, Waits>();
  readonly #reported = new Set<string>();

  constructor(store: object, warn: Warn) {
    this.#store = store;
    this.#warn = warn;
  }

  waitBegan(name: string, waiter: object): void {
    const waits = this.#waits.get(name) ?? { began: new Map(), grantedAt: 0, isBehindOwnLease: false };
    waits.began.set(waiter, clock.now());
    this.#waits.set(name, waits);
  }

  waitEnded(name: string, waiter: object): void {
    const waits = this.#waits.get(name);
    waits?.began.delete(waiter);
    if (waits?.began.size === 0) this.#waits.delete(name);
  }

  granted(name: string): void {
    const waits = this.#waits.get(name);
    if (!waits) return;
    waits.grantedAt = clock.now();
    waits.isBehindOwnLease = false;
  }

  /** Returns whether a later renewal may warn of the waits for `name`. */
  mayWarn(name: string): boolean {
    return Boolean(this.#waits.get(name)?.isBehindOwnLease) && this.#canReport(name);
  }

  /** Warns if the oldest waiter has been behind the renewed lease for that lease's `ttl`. */
  renewed(name: string, ttl: Micros): void {
    const waits = this.#waits.get(name);
    if (!waits || !this.#canReport(name)) return;
    waits.isBehindOwnLease = true;

    const [oldest] = waits.began.values();
    const blockedSince = Math.max(oldest!, waits.grantedAt);
    if (clock.now() - blockedSince < ttl) return;

    this.#reported.add(name);
    noteWarning(this.#store, name);
    try {
      this.#warn(
        `a request for "${printable(name)}" has waited for a whole TTL behind a lease of its own manager; a likely ` +
          "cause is nesting: locks are not re-entrant, so a holder that awaits a nested request for the same name " +
          "waits forever, and blocks every other client",
      );
    } catch (mistake) {
      // The holder's renewal must not fail because of it.
      console.error("tenure: onWarning threw", mistake);
    }
  }

  #canReport(name: string): boolean {
    return !this.#reported.has(name) && this.#reported.size < MAX_NAMES;
  }
}
