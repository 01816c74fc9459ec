import { type HeldBack, PendingCall } from "../base/pending-call.js";
import { onAbort } from "../base/store.js";
import type { Request } from "../base/vocabulary.js";
import { clock } from "../runtime/clock.js";
import type { Sendable } from "./backlog.js";

/**
 * The one call that a store gets for the calls of a batch. While the store holds it back, it aborts with the first of
 * them, which must then never be sent. Once it is sent, it aborts with the last.
 * @internal
 */
export class BatchCall extends PendingCall<Request> {
  readonly aborted = new Set<Sendable>();
  readonly #calls: Sendable[];
  readonly #unlisteners: (() => void)[];

  /** The first of the `calls` must be a driver's. */
  constructor(calls: Sendable[], request: Request) {
    super(PendingCall.callerOf(calls[0]!)!, request, clock.now() + (calls[0]!.timeLeft ?? Infinity));
    this.#calls = calls;
    this.#unlisteners = calls.map((call) => onAbort(call, () => this.#memberAborted(call)));
  }

  override holdBack(place: HeldBack): void {
    super.holdBack(place);
    for (const call of this.#calls) call.holdBack?.(place);
  }

  override admit(): void {
    super.admit();
    for (const call of this.#calls) call.admit?.();
  }

  end(): void {
    for (const unlisten of this.#unlisteners) unlisten();
  }

  #memberAborted(call: Sendable): void {
    this.aborted.add(call);
    if (this.heldBack || this.aborted.size === this.#calls.length) this.abort(call.signal.reason);
  }
}
