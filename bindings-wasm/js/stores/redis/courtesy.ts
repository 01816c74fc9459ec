/** For how long after a wait a lock counts as contended, in ms. */
const CONTENDED = 100;

/**
 * Redis answers a release before it notifies the waiters, so a client that locks in a loop would starve them. While a
 * lock is contended, this makes its last holder pause before it asks again. It follows one lock, the last waited for.
 */
export class Courtesy {
  #name: string | undefined;
  #hasWaited = false;
  #contendedUntil = 0;
  #hasReleased = false;

  constructor(private readonly now = () => performance.now()) {}

  waiting(name: string): void {
    this.#name = name;
    this.#hasWaited = true;
  }

  releasing(name: string): void {
    if (name !== this.#name) return;
    if (this.#hasWaited) this.#contendedUntil = this.now() + CONTENDED;
    [this.#hasWaited, this.#hasReleased] = [false, true];
  }

  /** Returns the pause before an acquire, if there is one. */
  pause(name: string): Promise<void> | undefined {
    if (name !== this.#name || !this.#hasReleased) return undefined;
    this.#hasReleased = false;
    return this.now() < this.#contendedUntil ? new Promise((resolve) => setTimeout(resolve, 1)) : undefined;
  }
}
