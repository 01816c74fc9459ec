import { sharedByCopies } from "./copies.js";
import type { WaitStart } from "../generated/types.js";
import type { Input, Instant, Micros, Request as LockRequest } from "./vocabulary.js";

/** A driver's wait for a lock, for which a store may reserve the next grant (L20). */
export interface CurrentWait extends WaitStart {
  /** Set by a store that may have made a reservation. The driver calls it if the wait ends without a grant. */
  cancelReservation?: (call: PendingCall<LockRequest>) => Promise<void>;
  /** Set by a store if the poll after its latest refusal is to come soon (L24). */
  pollsSoon?: boolean;
  /** Set by the driver once the wait is over. */
  hasEnded?: boolean;
}

/** The place of a request that its store holds back. */
export interface HeldBack {
  /** Returns the error that says so, if the cause is that the store has too many requests. */
  overload(): Error | undefined;
}

/** What the calls of one driver share. */
export interface Caller {
  readonly lock: string;
  readonly hint: () => void;
  readonly finished: AbortSignal;
  timeUntil(instant: Instant): Micros;
  /** Set until the grant or the end of its watch, except for a candidate in an election. */
  readonly wait: CurrentWait | undefined;
  handle(input: Extract<Input, { kind: "sessionLost" }>): void;
}

/** Leads to a call's private fields from a proxy or a derived object. */
const SELF: unique symbol = sharedByCopies("call", Symbol()) as never;

/** The `Call` that a driver passes to a store. Its signals are created on first use. */
export class PendingCall<Request> {
  /** An own property, so that a store that wraps another can pass on `{ ...call }`. */
  static readonly #signalProperty: PropertyDescriptor & ThisType<PendingCall<unknown>> = {
    enumerable: true,
    configurable: true,
    get() {
      return this[SELF].#signal();
    },
    set(value) {
      Object.defineProperty(this, "signal", { value, writable: true });
    },
  };

  readonly [SELF] = this;
  readonly lock: string;
  readonly request: Request;
  readonly hint: () => void;
  declare signal: AbortSignal;
  readonly #caller: Caller;
  readonly #respondBy: Instant;
  #controller: AbortController | undefined;
  #listeners: Set<() => void> | undefined;
  #reason: Error | undefined;
  #place: HeldBack | undefined;
  #isAdmitted = false;

  constructor(caller: Caller, request: Request, respondBy: Instant) {
    this.lock = caller.lock;
    this.request = request;
    this.hint = caller.hint;
    this.#caller = caller;
    this.#respondBy = respondBy;
    Object.defineProperty(this, "signal", PendingCall.#signalProperty);
  }

  /** Returns the driver that made `call`, or the call that it was copied from. */
  static callerOf(call: object): Caller | undefined {
    return (call as Partial<PendingCall<unknown>>)[SELF]?.caller;
  }

  /** Another copy of the package cannot read the private field. */
  get caller(): Caller {
    return this[SELF].#caller;
  }

  get respondBy(): Instant {
    return this.#respondBy;
  }

  get finished(): AbortSignal {
    return this[SELF].#caller.finished;
  }

  /** Why the call was aborted, if it was. */
  get reason(): Error | undefined {
    return this.#reason;
  }

  get timeLeft(): Micros {
    const self = this[SELF];
    return self.#caller.timeUntil(self.#respondBy);
  }

  /** Set if the store holds the call back, and has sent nothing for it. */
  get heldBack(): HeldBack | undefined {
    return this.#isAdmitted ? undefined : this.#place;
  }

  holdBack(place: HeldBack): void {
    this[SELF].#place = place;
  }

  admit(): void {
    this[SELF].#isAdmitted = true;
  }

  whenAborted(listener: () => void): () => void {
    const self = this[SELF];
    if (self.#reason) listener();
    else (self.#listeners ??= new Set()).add(listener);
    return () => self.#listeners?.delete(listener);
  }

  abort(reason: Error): void {
    if (this.#reason) return;
    this.#reason = reason;
    this.#controller?.abort(reason);
    for (const listener of this.#listeners ?? []) listener();
  }

  #signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#reason) this.#controller.abort(this.#reason);
    return this.#controller.signal;
  }
}
