// Recognises an overloaded lock. Its first waiter is always about to give up, so FIFO order would serve almost nobody.

/** The lock is overloaded once its first waiter has left so many times in one series. */
const DEPARTURES = 3;

/** A series ends after a pause of this many ms. It exceeds a reservation, which is how long a vanished waiter takes. */
const MAX_PAUSE = 2_500;

export class Overload {
  #departures = 0;
  /** In ms since 1970. */
  #seriesEnd = 0;
  #hasNewWaiter = false;

  get isActive(): boolean {
    return this.#departures >= DEPARTURES && Date.now() < this.#seriesEnd;
  }

  waiterArrived(): void {
    this.#hasNewWaiter = true;
  }

  /** Waiters that leave while none arrives count once, because that queue only shrinks. */
  firstWaiterLeft(): void {
    if (!this.#hasNewWaiter) return;
    this.#hasNewWaiter = false;

    const now = Date.now();
    if (now >= this.#seriesEnd) this.reset();
    this.#departures++;
    this.#seriesEnd = now + MAX_PAUSE;
  }

  reset(): void {
    this.#departures = 0;
  }
}
