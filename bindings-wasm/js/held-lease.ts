import type { Driver, Told } from "./driver.js";
import { LeaseLostError } from "./errors.js";
import type { Event, Token } from "./vocabulary.js";

/** The store granted a token that is not higher than an earlier one, so it has lost data. */
export type TokenWentBack = Omit<Extract<Event, { kind: "tokenWentBack" }>, "kind">;

/** An acquired lease. It is renewed in the background until it is released or lost. */
export class HeldLease implements AsyncDisposable {
  readonly #aborting = new AbortController();
  readonly #released = deferred<boolean>();
  readonly #lost = deferred<never>();
  #over: LeaseLostError | undefined;

  /** @internal */
  constructor(
    readonly name: string,
    private readonly granted: Token,
    private readonly driver: Driver,
    /**
     * Set if the token went backwards. Fences that saw a higher token reject this holder until an operator steps in.
     */
    readonly tokenWentBack: TokenWentBack | undefined,
  ) {
    // Who does not ask for the loss need not hear of it.
    this.#lost.promise.catch(() => {});
  }

  /**
   * The fencing token. Send it with every write, for the resource to check. Reading it checks the clock, and throws
   * `LeaseLostError` if the lease is not held.
   */
  get token(): Token {
    this.check();
    return this.granted;
  }

  /**
   * Aborts when the protected work must stop: when the lease is lost, or one grace period before it expires unrenewed.
   */
  get signal(): AbortSignal {
    this.#look();
    return this.#aborting.signal;
  }

  /** Throws `LeaseLostError` if the lease is not held right now. Call it before every step that is not fenced. */
  check(): void {
    this.#look();
    if (this.#over) throw this.#over;
  }

  /** Returns a promise that rejects with `LeaseLostError` when the lease is lost, and never resolves. */
  lost(): Promise<never> {
    return this.#lost.promise;
  }

  /** Releases the lease. Resolves to whether the store confirmed it; if not, the lease is left to expire. */
  release(): Promise<boolean> {
    if (!this.#over) {
      this.#over = new LeaseLostError(this.name, "released");
      this.driver.handle({ kind: "release" });
    }
    return this.#released.promise;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  /** Has the store show a new value. @internal */
  announce(): void {
    this.driver.handle({ kind: "proclaim" });
  }

  /** Throws if the lease was lost, but not if it was given back. @internal */
  settle(): void {
    if (this.#over?.reason !== "released") this.check();
  }

  /** @internal */
  hear(event: Told): void {
    if (event.kind === "stopping") {
      this.#aborting.abort(new LeaseLostError(this.name, "expired", { cause: this.driver.trouble }));
    } else if (event.kind === "lost") {
      this.#over = new LeaseLostError(this.name, event.reason, { cause: this.driver.trouble });
      this.#aborting.abort(this.#over);
      this.#lost.reject(this.#over);
      this.#released.resolve(false);
    } else if (event.kind === "released") {
      this.#released.resolve(event.confirmed);
    }
  }

  /** A timer may be late, or not come at all. */
  #look(): void {
    if (!this.#over && !this.driver.held()) this.driver.handle({ kind: "tick" });
  }
}

function deferred<T>() {
  let resolve!: (value: T) => void;
  let reject!: (reason: unknown) => void;
  const promise = new Promise<T>((yes, no) => ([resolve, reject] = [yes, no]));
  return { promise, resolve, reject };
}
