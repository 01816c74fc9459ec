/** For how long after a wait a lock counts as contended, in ms. */
const CONTENDED = 100;

/** How long a client may keep retaking a lock before it pauses, in case others are waiting. In ms. */
const STREAK = 50;

/** An acquire this soon after the start of a release takes the lock again. In ms. */
const AGAIN = 20;

/**
 * Redis answers a release before it notifies the waiters, so a client that locks in a loop would starve them. This makes
 * it pause for 1 ms before it asks again: always if it has recently waited itself, and otherwise now and then.
 */
export class Courtesy {
  #waitedFor: string | undefined;
  #contendedUntil = 0;
  #released: string | undefined;
  #releasedAt = 0;
  #streakStart = 0;

  constructor(private readonly now = () => performance.now()) {}

  waiting(name: string): void {
    this.#waitedFor = name;
    this.#contendedUntil = Infinity;
  }

  releasing(name: string): void {
    this.#released = name;
    this.#releasedAt = this.now();
    if (name === this.#waitedFor) this.#contendedUntil = Math.min(this.#contendedUntil, this.#releasedAt + CONTENDED);
  }

  /** Returns the pause before an acquire, if there is one. */
  pause(name: string): Promise<void> | undefined {
    const now = this.now();
    const isAgain = name === this.#released && now - this.#releasedAt < AGAIN;
    this.#released = undefined;
    if (!isAgain) this.#streakStart = now;
    const isContended = name === this.#waitedFor && now < this.#contendedUntil;
    if (!isAgain || (!isContended && now - this.#streakStart < STREAK)) return undefined;
    this.#streakStart = now;
    // Timers run before I/O, so the extra turn lets waiters in this process read their wake-ups first.
    return new Promise((resolve) => setTimeout(() => (globalThis.setImmediate ?? queueMicrotask)(resolve), 1));
  }
}
