// Recognises an overloaded lock. Its first waiter is always about to give up, so FIFO order would serve almost nobody.

/** The lock is overloaded while its first waiter has left so many times within the window, which is in ms. */
const DEPARTURES = 3;
const WINDOW = 2_000;

export class Overload {
  /** When the first waiter left most recently, oldest first. */
  #departures: number[] = [];
  #hasNewWaiter = false;

  get isActive(): boolean {
    return this.#departures.length === DEPARTURES && this.#departures[0]! > Date.now() - WINDOW;
  }

  waiterArrived(): void {
    this.#hasNewWaiter = true;
  }

  /** Waiters that leave while none arrives count once, because that queue only shrinks. */
  firstWaiterLeft(): void {
    if (!this.#hasNewWaiter) return;

    this.#hasNewWaiter = false;
    this.#departures = [...this.#departures, Date.now()].slice(-DEPARTURES);
  }

  reset(): void {
    this.#departures = [];
  }
}
