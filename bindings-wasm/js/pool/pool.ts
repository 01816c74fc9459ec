// The rule by which locks, readers and permits wait. Under overload the first waiter is always about to give up, so an
// attempt that ended with it would serve nobody (L15). Attempts therefore belong to the pool:
//
// - There is at most one for each waiter, up to a width.
// - The oldest waiter with equal settings gets each result.
// - An attempt is cancelled only when it is spare, the newest first.
// - While requests time out, only the waiters with a longer TTL count, if there are any (L14).
//
// The store still decides every grant, so safety does not depend on the pool.
import type { Failure, Outcome } from "../lease/owner.js";
import type { Micros } from "../base/vocabulary.js";
import { IN_WORKER } from "../runtime/workers.js";
import { Attempt, type AttemptObserver } from "./attempt.js";
import { SlowLink } from "./slow-link.js";
import type { Waiter } from "./waiter.js";

/** What differs between the kinds of lock. */
export interface PoolUser<W extends Waiter> {
  /** How many attempts may run now for waiters like this one. Call `adjust` when it has grown. */
  width(waiter: W): number;
  /** Does the work of an attempt, which ends with `finish` unless it is cancelled. */
  run(attempt: Attempt<W>, hasWaited: boolean): void;
  /** The pool has removed a waiter that has left without telling it. */
  forget?(waiter: W): void;
}

export class Pool<W extends Waiter> implements AttemptObserver<W> {
  readonly #user: PoolUser<W>;
  /** Both oldest first. */
  readonly #waiters = new Set<W>();
  readonly #attempts = new Set<Attempt<W>>();
  /** The attempts of waiters that are outside of the order and the width. */
  readonly #separate = new Map<W, Attempt<W>>();
  readonly #link = new SlowLink();
  /** No waiter has a longer TTL. It saves searching a long queue during an outage. */
  #longestTtl: Micros = 0;
  #lastError: unknown;
  #hasOutcome = false;

  constructor(user: PoolUser<W>) {
    this.#user = user;
  }

  get size(): number {
    return this.#waiters.size;
  }

  /** Whether any of its requests has ended yet. */
  get hasOutcome(): boolean {
    return this.#hasOutcome;
  }

  get firstWaiter(): W | undefined {
    return this.#waiters.values().next().value;
  }

  get oldestAttempt(): Attempt<W> | undefined {
    return this.#attempts.values().next().value;
  }

  attemptOf(waiter: W): Attempt<W> | undefined {
    return this.#separate.get(waiter) ?? [...this.#attempts].find((attempt) => attempt.waiter === waiter);
  }

  /** Unless it has an attempt to itself, a waiter is kept waiting by whatever keeps the others waiting. */
  lastErrorOf(waiter: W): unknown {
    const own = this.#separate.get(waiter)?.lastOutcome;
    return own ? own.error : this.#lastError;
  }

  /** Call it in the waiter's context. */
  add(waiter: W): void {
    this.#waiters.add(waiter);
    this.#longestTtl = Math.max(this.#longestTtl, waiter.settings.ttl);
    this.adjust(waiter);
  }

  /** Starts an attempt for `waiter` alone, without regard to the others. Call it in the waiter's context. */
  addSeparately(waiter: W): void {
    const attempt = new Attempt(this, waiter);
    this.#separate.set(waiter, attempt);
    this.#user.run(attempt, false);
  }

  /** Lets an attempt go on for its waiter alone, so that it does not hold back the others. */
  separate(attempt: Attempt<W>): void {
    if (!this.#attempts.delete(attempt)) return;
    this.#waiters.delete(attempt.waiter);
    this.#separate.set(attempt.waiter, attempt);
  }

  /** Removes a waiter that gives up. If that leaves an attempt spare, its call awaits the clean-up. */
  remove(waiter: W, reason: unknown): void {
    const own = this.#separate.get(waiter);
    this.#separate.delete(waiter);
    this.#waiters.delete(waiter);

    if (own) this.cancel(own, waiter, reason);
    this.adjust(waiter, reason);
  }

  /** Cancels the separate attempt of a waiter that has left without telling the pool. */
  dropSeparate(waiter: W): void {
    const own = this.#separate.get(waiter);
    this.#separate.delete(waiter);
    if (own) this.cancel(own);
  }

  /** Ends an attempt that has a result, and removes and returns the waiter that gets it. Call `adjust` afterwards. */
  finish(attempt: Attempt<W>): W {
    const wasPooled = this.#attempts.delete(attempt);
    const receiver = wasPooled ? this.#oldestLike(attempt.waiter) : attempt.waiter;
    this.#waiters.delete(receiver);
    this.#separate.delete(receiver);

    attempt.giveTo(receiver);
    if (receiver !== attempt.starter) receiver.context.run(() => attempt.restartTimers());
    return receiver;
  }

  /** Cancels the spare attempts, and starts the missing ones. `caller` is the waiter that is arriving or leaving. */
  adjust(caller?: W, reason?: unknown): void {
    if (this.#waiters.size === 0 && this.#attempts.size === 0) return;

    const { matched, spare } = this.#match();
    for (const attempt of spare) this.#attempts.delete(attempt);
    const added = this.#addAttempts(matched);

    // These may call back into the pool, so they come last.
    for (const attempt of spare) this.cancel(attempt, caller, reason);
    for (const attempt of added) this.#start(attempt, caller);
  }

  cancel(attempt: Attempt<W>, caller?: W, reason?: unknown): void {
    this.#attempts.delete(attempt);
    attempt.isCancelled = true;
    attempt.giveTo(caller?.canUseGrantOf(attempt.waiter) ? caller : attempt.waiter);

    const isOtherHttpRequest = IN_WORKER && attempt.waiter !== caller;
    if (isOtherHttpRequest) attempt.waiter.context.run(() => attempt.onCancel?.(undefined));
    else attempt.onCancel?.(reason);
  }

  record(attempt: Attempt<W>, outcome: Outcome): void {
    this.#lastError = outcome.error;
    this.#hasOutcome = true;
    if (outcome.latency) this.#link.record(attempt.waiter.settings.ttl, outcome.latency);

    attempt.waiter.record(outcome);
    if (outcome.isBlocked) this.adjust();
  }

  report(attempt: Attempt<W>, failure: Failure): void {
    attempt.waiter.report(failure);

    const affectsOthers = failure.isWaiting || this.#attempts.has(attempt);
    if (!affectsOthers || IN_WORKER || failure.reached.has(this)) return;

    failure.reached.add(this);
    for (const waiter of this.#waiters) {
      if (waiter.settings.shared === attempt.waiter.settings.shared) waiter.report(failure);
    }
  }

  /** Gives each waiter in turn the oldest attempt that it can use. */
  #match(): { matched: Set<W>; spare: Attempt<W>[] } {
    const matched = new Set<W>();
    const spare = [...this.#attempts];

    for (const waiter of this.#front()) {
      if (spare.length === 0) break;
      const attempt = spare.find((one) => waiter.canUseGrantOf(one.waiter));
      if (!attempt) continue;

      spare.splice(spare.indexOf(attempt), 1);
      attempt.waiter = waiter;
      matched.add(waiter);
    }
    return { matched, spare };
  }

  #addAttempts(matched: Set<W>): Attempt<W>[] {
    const added: Attempt<W>[] = [];
    for (const waiter of this.#front()) {
      if (this.#attempts.size >= this.#user.width(waiter)) break;
      if (matched.has(waiter)) continue;

      const attempt = new Attempt(this, waiter);
      this.#attempts.add(attempt);
      added.push(attempt);
    }
    return added;
  }

  #start(attempt: Attempt<W>, caller: W | undefined): void {
    const hasWaited = attempt.starter !== caller;
    const run = () => {
      if (!attempt.isCancelled) this.#user.run(attempt, hasWaited);
    };

    if (hasWaited) attempt.starter.context.run(run);
    else run();
  }

  /** Yields the waiters that may have an attempt, oldest first. Readers and writers do not pass each other. */
  *#front(): Generator<W> {
    const skipsShortTtls = this.#link.isSlow && this.#hasWaiterThatSuitsLink();
    let first: W | undefined;

    for (const waiter of this.#present()) {
      if (skipsShortTtls && !this.#link.suits(waiter.settings.ttl)) continue;
      first ??= waiter;
      if (waiter.settings.isReader !== first.settings.isReader) return;
      yield waiter;
    }
  }

  /** Yields the waiters, and removes those that have left. */
  *#present(): Generator<W> {
    for (const waiter of this.#waiters) {
      if (waiter.hasLeft) {
        this.#waiters.delete(waiter);
        this.#user.forget?.(waiter);
      } else {
        yield waiter;
      }
    }
  }

  #hasWaiterThatSuitsLink(): boolean {
    if (!this.#link.suits(this.#longestTtl)) return false;
    for (const waiter of this.#present()) {
      if (this.#link.suits(waiter.settings.ttl)) return true;
    }
    return false;
  }

  #oldestLike(other: W): W {
    for (const waiter of this.#waiters) {
      if (waiter.canUseGrantOf(other)) return waiter;
    }
    return other;
  }
}
