import type { HeldLease } from "../lease/held-lease.js";
import type { Failure, Observer, Outcome, Owner, Part } from "../lease/owner.js";
import { Waiter } from "./waiter.js";

/** What an attempt tells its pool. */
export interface AttemptObserver<W extends Waiter> {
  record(attempt: Attempt<W>, outcome: Outcome): void;
  report(attempt: Attempt<W>, failure: Failure): void;
}

/** The work at the store for one grant. It belongs to no call until it has a result or is cancelled. */
export class Attempt<W extends Waiter> implements Owner, Observer, Part {
  /** The waiter in whose context it was started. */
  readonly starter: W;
  /** The waiter that needs it now, and in the end the one that has its result or its clean-up. */
  waiter: W;
  lastOutcome: Outcome | undefined;
  isCancelled = false;
  /** Ends the work. The code that does that work sets it. */
  onCancel: ((reason: unknown) => void) | undefined;
  readonly #pool: AttemptObserver<W>;
  readonly #parts = new Set<Part>();
  #owner: Owner | undefined;

  constructor(pool: AttemptObserver<W>, starter: W) {
    this.#pool = pool;
    this.starter = starter;
    this.waiter = starter;
  }

  get isComplete(): boolean {
    return Boolean(this.#owner?.isComplete);
  }

  get observer(): Observer {
    return this;
  }

  get hasOwnWaiters(): boolean {
    return [...this.#parts].some((part) => part instanceof Waiter);
  }

  /** Makes its leases and its clean-up those of the call of `waiter`, permanently. */
  giveTo(waiter: W): void {
    this.waiter = waiter;
    this.#owner = waiter.options.owner;
    if (this.#parts.size > 0) this.#owner.add(this);
  }

  add(part: Part): void {
    this.#parts.add(part);
  }

  delete(part: Part): void {
    this.#parts.delete(part);
    if (this.#parts.size === 0) this.#owner?.delete(this);
  }

  record(outcome: Outcome): void {
    if (this.isCancelled) return;
    this.lastOutcome = outcome;
    this.#pool.record(this, outcome);
  }

  report(failure: Failure): void {
    this.#pool.report(this, failure);
  }

  abandon(): HeldLease[] {
    return [...this.#parts].flatMap((part) => part.abandon?.() ?? []);
  }

  stop(): void {
    for (const part of this.#parts) part.stop?.();
  }

  restartTimers(): void {
    for (const part of this.#parts) part.restartTimers?.();
  }
}
