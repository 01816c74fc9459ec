/// <reference lib="esnext.disposable" preserve="true" />
import { instanceTag } from "../base/instance-tag.js";
import { Alarm } from "../runtime/alarm.js";
import type { Driver, DriverEvent } from "./driver.js";
import { LeaseLostError, TimeLimitError, abandonedError } from "../base/errors.js";
import { type LeaseTransactions, fencedMethods } from "./hook.js";
import type { FencedBlock, FencedOptions } from "./types.js";
import type { DetachStep } from "../generated/types.js";
import { forgetReleased, stopWithPage } from "./released-leases.js";
import { leaveScope } from "./scope.js";
import type { Shared } from "./shared.js";
import type { Store } from "../base/store.js";
import type { Event, Instant, Token } from "../base/vocabulary.js";

/** The store granted a token that is not higher than an earlier one, so it has lost data. */
export type TokenWentBack = Omit<Extract<Event, { kind: "tokenWentBack" }>, "kind">;

/** An acquired lease. It is renewed in the background until it is released or lost. */
export class HeldLease implements AsyncDisposable {
  /** Always `exclusive`, as in the Web Locks API's `Lock`. */
  readonly mode = "exclusive";
  /** Called by `release` after a loss. @internal */
  declare releaseRemains?: () => Promise<void>;
  /** In a Worker, `release` also waits for this, whose retry would otherwise end with the HTTP request. @internal */
  declare turnstileReleased?: Promise<unknown> | undefined;
  /** @internal */
  declare readonly transactions?: LeaseTransactions;
  readonly #token: Token;
  #isReliedOn = false;
  readonly #driver: Driver;
  readonly #shared: Shared;
  readonly #released = deferred<boolean>();
  #state: "held" | "released" | "lost" = "held";
  #isDetached = false;
  // These three are created on first use, because most leases never need them.
  #controller: AbortController | undefined;
  #lost: Deferred<never> | undefined;
  #error: LeaseLostError | undefined;
  #checkLimit: (() => void) | undefined;
  #limitAlarm: Alarm | undefined;
  #limitEnd: Instant = Infinity;

  /** @internal */
  constructor(
    readonly name: string,
    token: Token,
    driver: Driver,
    shared: Shared,
    /**
     * Set if the token went backwards. Fences that saw a higher token reject this holder until an operator steps in.
     * No fence can tell it from an earlier holder with the same token.
     */
    readonly tokenWentBack: TokenWentBack | undefined,
  ) {
    this.#token = token;
    this.#driver = driver;
    this.#shared = shared;
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "HeldLease");
  }

  /**
   * The fencing token. Send it with every write, for the resource to check. Reading it checks the clock, and throws
   * `LeaseLostError` if the lease is not held.
   */
  get token(): Token {
    this.throwUnlessHeld();
    return this.#token;
  }

  /**
   * Aborts when the protected work must stop: when the lease is lost, one grace period before it expires unrenewed,
   * before the release that follows a callback's failure, or when a page that has called `release` is left. Any other
   * release leaves it as it is, so that a response that was fetched with it can still be read.
   *
   * Reading this property checks the clock. Work that does not yield must read it at each step, because no timer runs.
   */
  get signal(): AbortSignal {
    this.#isReliedOn = true;
    this.#checkClock();
    const { signal } = (this.#controller ??= new AbortController());
    if (this.#state === "held" && !signal.aborted) this.#driver.warnIfDue();
    return signal;
  }

  /** Throws `LeaseLostError` if the lease is not held right now. Call it before every step that is not fenced. */
  check(): void {
    this.#isReliedOn = true;
    this.throwUnlessHeld();
  }

  /** @internal */
  throwUnlessHeld(): void {
    this.#checkClock();
    if (this.#state === "held") return;

    this.#error ??= new LeaseLostError(this.name, "released");
    this.transactions?.describe(this.#error);
    throw this.#error;
  }

  /**
   * Runs `block` in a PostgreSQL transaction that commits only if no later holder of the lock has written. `database`
   * is a client of pg, postgres.js, Prisma, Drizzle, Knex, Kysely or MikroORM, or `TransactionFunctions`. Only the
   * transaction that the block gets is fenced, so read the data again in it.
   *
   * Before the block, it rejects with `LeaseLostError`, `StaleTokenError` or `FenceTimeoutError`, and with a `TypeError`
   * if a transaction is already open. The block runs at most once, and the call resolves only if it has committed. After
   * `CommitUnknownError` it may have committed. A later loss of the lease undoes nothing, and its `LeaseLostError` counts
   * the commits. For a lock around a single transaction, use `LockManager.fenced`.
   */
  fenced<Database extends object, T>(database: Database, block: FencedBlock<Database, T>): Promise<T>;
  fenced<Database extends object, T>(
    database: Database,
    options: FencedOptions,
    block: FencedBlock<Database, T>,
  ): Promise<T>;
  fenced(...args: unknown[]): Promise<unknown> {
    return fencedMethods().ofLease(this, args);
  }

  /** Returns a promise that rejects with `LeaseLostError` when the lease is lost, and never resolves. */
  lost(): Promise<never> {
    this.#isReliedOn = true;
    return this.#loss().promise;
  }

  /**
   * Releases the lease. Resolves to `false` if the lease was lost, also if only the store knew that, or if the store did
   * not confirm the release. The release is then retried in the background, which does not keep the process alive.
   * In Cloudflare Workers, that ends with the HTTP request, so this first waits up to a second for the retry.
   */
  release(): Promise<boolean> {
    this.#isReliedOn = true;
    if (this.#state === "held") {
      this.#state = "released";
      this.#limitAlarm?.clear();
      if (!this.#controller?.signal.aborted) stopWithPage(this);
      this.#driver.handle({ kind: "release" });
    } else if (this.#state === "lost" && this.releaseRemains) {
      return this.releaseRemains().then(() => this.#released.promise);
    }
    return this.turnstileReleased?.then(() => this.#released.promise) ?? this.#released.promise;
  }

  /**
   * Waits for an open fenced transaction, and releases the lease. Like `request`, it rejects with `LeaseLostError` if the
   * lease was lost or the release finds it gone, even if `release` was called before. A second disposal never rejects.
   *
   * The loss is only a warning if the lease was used for nothing but its name, its token and calls of `fenced` that have
   * all committed, and has no period and no `atMost`.
   */
  [Symbol.asyncDispose](): Promise<void> {
    return leaveScope(this);
  }

  /** @internal */
  get releasing(): boolean {
    return this.#state !== "held";
  }

  /** Whether its state has been asked for, so that its holder must learn of a loss. @internal */
  get isReliedOn(): boolean {
    return this.#isReliedOn;
  }

  /** The token, also after a loss. @internal */
  get grantedToken(): Token {
    return this.#token;
  }

  /** In µs. Read it only while the lease is held. @internal */
  get ttl(): number {
    return this.#driver.ttl;
  }

  /** Resolves when the lease is lost, or its release has ended. @internal */
  get ended(): Promise<unknown> {
    return this.#released.promise;
  }

  /** Read it once the lease has `ended`. @internal */
  get outcome(): "released" | "lost" | "detached" {
    if (this.#isDetached) return "detached";
    return this.#state === "lost" ? "lost" : "released";
  }

  /** Ends the lease `atMost` ms from now, and aborts its signal one grace period before that. @internal */
  limit(atMost: number, hasOwnGrace: boolean): void {
    if (this.#state !== "held") return;
    const check = () => {
      while (this.#state === "held") {
        const step = this.#driver.pollLimit();
        if (step.kind === "wait") return alarm.set(step.until ?? Infinity);
        if (step.kind === "warn") {
          this.#abort(new TimeLimitError(this.name, atMost));
        } else {
          this.revoke(new TimeLimitError(this.name, atMost));
        }
      }
    };
    const alarm = (this.#limitAlarm = new Alarm(check));
    this.#limitEnd = this.#driver.startLimit(atMost * 1_000, hasOwnGrace);
    (this.#checkLimit = check)();
  }

  /** @internal */
  get store(): Store {
    return this.#driver.store;
  }

  /** What the requests of its manager share. @internal */
  get shared(): Shared {
    return this.#shared;
  }

  /** The errors that it has reported. @internal */
  get errors(): (LeaseLostError | undefined)[] {
    return [this.#error, this.#controller?.signal.reason];
  }

  /** When `atMost` passes, or `Infinity`. @internal */
  get limitEnd(): Instant {
    return this.#limitEnd;
  }

  /** @internal */
  get hasTimeLimit(): boolean {
    return this.#checkLimit !== undefined;
  }

  /** Ends the lease locally, and leaves it in the store. Any other outcome leaves it as it is. @internal */
  detach(): Promise<DetachStep> {
    return new Promise((resolve) =>
      this.#driver.detach((step) => {
        if (step.kind === "detached") {
          this.#state = "released";
          this.#isDetached = true;
        }
        resolve(step);
      }),
    );
  }

  /** Makes an election publish its current value. @internal */
  announce(): void {
    this.#driver.handle({ kind: "proclaim" });
  }

  /** Throws if the lease was lost, but not if it was released. @internal */
  throwIfLost(): void {
    if (this.#state !== "released") this.throwUnlessHeld();
  }

  /** Throws if the store was found not to have the lease. @internal */
  throwIfGone(): void {
    if (this.#error?.reason === "gone") throw this.#error;
  }

  /** Tells the rest of the work to stop, because a part of it has failed or its page was left. @internal */
  stopWork(cause: unknown): void {
    this.#abort(new LeaseLostError(this.name, "released", { cause }));
  }

  /** Call this after the release if no work is left to stop. @internal */
  workEnded(): void {
    forgetReleased(this);
  }

  /** Releases the lease, and reports that to its holder as a loss. @internal */
  revoke(error: LeaseLostError): void {
    if (this.#state !== "held") return;
    this.#lose(error);
    this.#driver.handle({ kind: "release" });
  }

  /** Ends the lease without a release, because its work may still be running. @internal */
  abandon(): void {
    this.#lose(abandonedError(this.name));
    this.#released.resolve(false);
  }

  /** @internal */
  notify(event: DriverEvent): void {
    if (event.kind === "stopping") {
      this.#abort(new LeaseLostError(this.name, "expired", { cause: this.#driver.lastError }));
    } else if (event.kind === "lost") {
      // The time limit may have come first.
      if (this.#state !== "lost")
        this.#lose(new LeaseLostError(this.name, event.reason, { cause: this.#driver.lastError }));
      this.#released.resolve(false);
    } else if (event.kind === "released") {
      this.#released.resolve(event.confirmed);
    }
  }

  #lose(error: LeaseLostError): void {
    this.#state = "lost";
    this.#error = error;
    this.#limitAlarm?.clear();
    this.#abort(error);
    this.#loss().reject(error);
  }

  #abort(reason: LeaseLostError): void {
    this.transactions?.describe(reason);
    (this.#controller ??= new AbortController()).abort(reason);
  }

  #loss(): Deferred<never> {
    if (!this.#lost) {
      this.#lost = deferred();
      // A loss that the caller does not wait for is not an unhandled rejection.
      this.#lost.promise.catch(() => {});
    }
    return this.#lost;
  }

  /** A timer may be late, or not run at all. */
  #checkClock(): void {
    this.#checkLimit?.();
    if (this.#state === "held" && !this.#driver.held()) this.#driver.handle({ kind: "tick" });
  }
}

interface Deferred<T> {
  promise: Promise<T>;
  resolve(value: T): void;
  reject(reason: unknown): void;
}

/** @internal */
export function deferred<T>(): Deferred<T> {
  let resolve!: Deferred<T>["resolve"];
  let reject!: Deferred<T>["reject"];
  const promise = new Promise<T>((onValue, onError) => {
    resolve = onValue;
    reject = onError;
  });
  return { promise, resolve, reject };
}
