import { whenAborted } from "../base/abort.js";
import { CallersWait } from "./callers-wait.js";
import { abortReason } from "../base/errors.js";
import { deferred } from "../lease/held-lease.js";
import { watchWait } from "../lease/long-waits.js";
import type { Failure, Outcome, Part, PartOptions } from "../lease/owner.js";
import type { Shared } from "../lease/shared.js";
import type { Micros } from "../base/vocabulary.js";
import { CallerContext } from "./caller-context.js";

/** What decides whether two waiters can use each other's grants. */
export interface Settings {
  /** Their manager, which lists the lease and ends it at `close`. */
  readonly shared: Shared;
  readonly ttl: Micros;
  readonly grace: Micros | undefined;
  readonly drift: number | undefined;
  readonly identifies: boolean;
  readonly isReader: boolean;
  /** If not, it uses only its own attempt, which ends with it. */
  readonly sharesAttempts: boolean;
}

/** One caller in a pool: its settings, signal and error hook, and the promise that it awaits. */
export abstract class Waiter<Grant = unknown> implements Part {
  readonly settings: Settings;
  readonly options: PartOptions;
  readonly context = new CallerContext();
  readonly #result = deferred<Grant | null>();
  #isWaiting = true;
  #nestingName: string | undefined;
  #unwatch: (() => void) | undefined;
  #unlisten: (() => void) | undefined;

  constructor(settings: Settings, options: PartOptions) {
    this.settings = settings;
    this.options = options;
  }

  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Whether it cannot use a grant, although it may not have told its pool yet. */
  get hasLeft(): boolean {
    return Boolean(this.options.signal?.aborted);
  }

  canUseGrantOf(other: this): boolean {
    const ours = this.settings;
    const theirs = other.settings;
    if (!ours.sharesAttempts || !theirs.sharesAttempts) return this === other;

    const hasEqualTiming = ours.ttl === theirs.ttl && ours.grace === theirs.grace && ours.drift === theirs.drift;
    const isSameKind = ours.isReader === theirs.isReader && ours.identifies === theirs.identifies;
    return hasEqualTiming && isSameKind && ours.shared === theirs.shared;
  }

  resolve(grant: Grant | null): void {
    this.endWait();
    this.#result.resolve(grant);
  }

  reject(error: unknown): void {
    this.endWait();
    this.#result.reject(error);
  }

  cancel(reason: unknown): void {
    if (!this.#isWaiting) return;
    this.leave(reason);
    this.reject(reason);
  }

  record(outcome: Outcome): void {
    this.options.owner.observer?.record(outcome);
  }

  report(failure: Failure): void {
    const { owner, onError, signal } = this.options;
    // A request that its store was still holding back fails while its caller leaves.
    if (this.#isWaiting && signal?.aborted) abortReason(signal, failure.error);
    if (owner.observer && !onError) return owner.observer.report(failure);

    const { defaults, errors } = this.settings.shared;
    const hook = onError ?? defaults.onError;
    if (failure.reached.has(hook)) return;
    failure.reached.add(hook);

    const callHook = () => errors.failed(failure.error, failure.context, hook, failure.isWaiting);
    if (this.#isWaiting) this.context.run(callHook);
    else callHook();
  }

  /** The error that keeps it waiting, if any. */
  protected abstract get lastError(): unknown;

  /** Whether any request of its pool has ended yet. */
  protected abstract get hasOutcome(): boolean;

  /** Leaves its pool without a grant. */
  protected abstract leave(reason: unknown): void;

  /**
   * Begins the wait. If it may be waiting for a lease of its own caller, `nestingName` is that lock's name. A warning
   * describes the holder of `heldName`, by default of the same lock.
   */
  protected begin(nestingName: string | undefined, heldName?: string): Promise<Grant | null> {
    const { owner, signal, ifAvailable } = this.options;
    owner.add(this);

    // The waiters of an attempt can be older than any caller.
    if (nestingName !== undefined && !ifAvailable && !owner.observer) {
      this.#nestingName = nestingName;
      this.settings.shared.nesting.waitBegan(nestingName, this);
      this.#watch(nestingName, heldName ?? nestingName);
    }

    if (signal) this.#unlisten = whenAborted(signal, () => this.#abort(signal));
    return this.#result.promise;
  }

  protected endWait(): void {
    this.#isWaiting = false;
    this.#unlisten?.();
    this.#unwatch?.();
    if (this.#nestingName !== undefined) this.settings.shared.nesting.waitEnded(this.#nestingName, this);
    this.options.owner.delete(this);
  }

  #watch(name: string, heldName: string): void {
    const { shared, ttl } = this.settings;
    const since = this.options.owner.waitsSince;
    if (since === undefined) return;
    this.#unwatch = watchWait(shared.store, name, new CallersWait(shared, name, heldName, since, ttl));
  }

  #abort(signal: AbortSignal): void {
    const { lastError } = this;
    this.options.owner.waitAborted?.(this.hasOutcome && lastError === undefined);
    this.cancel(abortReason(signal, lastError));
  }
}
