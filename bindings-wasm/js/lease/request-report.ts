// Tells the `onRequestEnd` hook how one request has ended.
import { isTimeout } from "../base/abort.js";
import { clock } from "../runtime/clock.js";
import { LeaseDeniedError, LeaseLostError } from "../base/errors.js";
import type { HeldLease } from "./held-lease.js";
import type { LeaseOptions, LockOptions, RequestEnd } from "../base/options.js";
import type { Instant } from "../base/vocabulary.js";

type Hook = NonNullable<LeaseOptions["onRequestEnd"]>;
type Outcome = RequestEnd["outcome"];

/** Returns `undefined` if nobody listens. The arguments are the caller's, and have not been checked yet. */
export function reportFor(
  name: unknown,
  options: Pick<LockOptions, "onRequestEnd" | "signal"> | undefined,
  defaults: LeaseOptions,
): RequestReport | undefined {
  const hook = typeof options?.onRequestEnd === "function" ? options.onRequestEnd : defaults.onRequestEnd;
  return hook ? new RequestReport(hook, typeof name === "string" ? name : "", options?.signal) : undefined;
}

export class RequestReport {
  lock: string;
  /** What it means if the caller's signal times out. Its wait sets this when that happens. */
  atTimeout: Outcome = "cancelled";
  /** How the request's job would end now, once it is known whether that is due. */
  job: RequestEnd["job"];
  readonly #hook: Hook;
  readonly #signal: AbortSignal | undefined;
  readonly #began = clock.now();
  #grantedAt: Instant | undefined;
  #leases: readonly HeldLease[] = [];

  constructor(hook: Hook, lock: string, signal: AbortSignal | undefined) {
    this.#hook = hook;
    this.lock = lock;
    this.#signal = signal;
  }

  /** Notes the grant. A request for a period may still end without giving the leases to its caller. */
  granted(leases: readonly HeldLease[]): void {
    this.#leases = leases;
    this.#grantedAt = clock.now();
  }

  /** Returns the result of `acquire`. Reports when that has failed, or else when its leases have ended. */
  async follow<Result>(acquire: () => Promise<Result>): Promise<Result> {
    let result: Result;
    try {
      result = await acquire();
    } catch (error) {
      this.failed(error);
      throw error;
    }

    if (this.#leases.length === 0) this.#emit("busy");
    else this.#awaitEnd();
    return result;
  }

  failed(error: unknown): void {
    this.#emit(this.#outcomeOf(error));
  }

  /** Each lease has a listener of its own, which runs before anything else that awaits the release. */
  #awaitEnd(): void {
    let left = this.#leases.length;
    let outcome: Outcome = "released";
    for (const lease of this.#leases) {
      void lease.ended.then(() => {
        if (outcome === "released") outcome = lease.outcome;
        if (--left === 0) this.#emit(outcome);
      });
    }
  }

  #outcomeOf(error: unknown): Outcome {
    if (this.#signal?.aborted && error === this.#signal.reason) {
      return isTimeout(error) ? this.atTimeout : "cancelled";
    }
    if (error instanceof LeaseLostError) return "lost";
    return error instanceof LeaseDeniedError && error.reason === "cancelled" ? "cancelled" : "failed";
  }

  #emit(outcome: Outcome): void {
    const now = clock.now();
    const grantedAt = this.#grantedAt ?? now;
    const waitedMs = (grantedAt - this.#began) / 1_000;
    const heldMs = (now - grantedAt) / 1_000;

    const hook = this.#hook;
    const { lock, job } = this;
    const call = async () => hook({ lock, outcome, waitedMs, heldMs, ...(job && { job }) });
    call().catch((mistake: unknown) => console.error("tenure: onRequestEnd threw", mistake));
  }
}
