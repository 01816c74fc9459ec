// Passes a server's wake-ups to the requests that wait. Waiters also poll, so a lost wake-up only delays them.
import { clock } from "../runtime/clock.js";
import { isPermanent } from "../base/errors.js";
import { type Warn, unlessAborted } from "./self-check.js";

/** Receives the messages of one subscription. */
export interface Listener {
  message(payload: string): void;
  /** Reports that the messages with these payloads arrive from now on. */
  subscribed(payloads: Iterable<string>): void;
  /** Reports that the subscription was lost. */
  ended(): void;
  /** Replaces the subscription at once, because the server may be another one. */
  moved(): void;
  /** Ends the subscription because of `error`. */
  failed(error: unknown): void;
  /** Aborts when the subscription must be closed, also after a failure. */
  signal: AbortSignal;
}

/** The payloads that a subscription receives, if it receives only those that it has asked for. */
export interface Payloads {
  add(payload: string): void;
  delete(payload: string): void;
  /** Returns whether the server has confirmed that it sends this payload. */
  isSubscribed(payload: string): boolean;
}

/** Opens a subscription that does not keep the process alive. It receives every payload, unless it returns `Payloads`. */
export type Subscribe = (listener: Listener) => Promise<Payloads | void>;

/** How long a subscription stays open without waiters, in ms. */
const IDLE = 2_000;

/** The shortest time between two attempts to subscribe, and the time after a permanent refusal, in ms. */
const RETRY = 1_000;
const RETRY_REFUSED = 60_000;

interface Waiter {
  hint(): void;
  woken: boolean;
  readonly shared: boolean;
  readonly arrival: number;
  /** It may have reserved the next grant, so every release wakes it. */
  reserves: boolean;
}

/** The waiters of one store, by the payload that wakes them. They share a subscription. */
export class Waiters {
  readonly #byPayload = new Map<string, Set<Waiter>>();
  readonly #subscribe: Subscribe;
  readonly #warn: Warn;
  readonly #connectTimeout: number;
  #subscription: AbortController | undefined;
  /** Ends the latest subscription that was opened. */
  #endOpened: (() => void) | undefined;
  /** Aborts when the latest subscription that was opened ends. */
  #opened: AbortSignal | undefined;
  /** Those of the latest subscription that was opened. */
  #payloads: Payloads | void = undefined;
  #arrivals = 0;
  #nextAttempt = 0;
  #idleTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(subscribe: Subscribe, warn: Warn, connectTimeout: number) {
    this.#subscribe = subscribe;
    this.#warn = warn;
    this.#connectTimeout = connectTimeout;
  }

  /** Calls `hint` for messages with `payload` until `signal` aborts. */
  watch(payload: string, hint: () => void, signal: AbortSignal, shared = false): void {
    if (signal.aborted) return;
    signal.addEventListener("abort", this.add(payload, hint, shared));
    this.listen();
  }

  /** Adds a waiter without opening a subscription, and returns a function that removes it. */
  add(payload: string, hint: () => void, shared = false): () => void {
    const waiter = { hint, woken: false, shared, arrival: this.#arrivals++, reserves: false };
    const waiting = this.#byPayload.get(payload) ?? new Set();
    if (waiting.size === 0) this.#payloads?.add(payload);
    this.#byPayload.set(payload, waiting.add(waiter));
    return () => {
      if (!waiting.delete(waiter)) return;
      if (waiting.size === 0) {
        this.#byPayload.delete(payload);
        this.#payloads?.delete(payload);
      } else if (waiter.woken) {
        // It may be leaving without having used its wake-up.
        queueMicrotask(() => this.#wake(payload));
      }
      if (this.#byPayload.size === 0) this.#closeWhenIdle();
    };
  }

  /**
   * Returns whether the waiter with this `hint` may reserve the lock, which needs the next release to wake it. Only the
   * oldest writer may, or each release would have to wake them all.
   */
  allowReserving(payload: string, hint: () => void): boolean {
    if (!this.#opened || this.#opened.aborted) return false;
    if (this.#payloads && !this.#payloads.isSubscribed(payload)) return false;

    let oldest: Waiter | undefined;
    for (const waiter of this.#byPayload.get(payload) ?? []) {
      if (!waiter.shared && waiter.arrival < (oldest?.arrival ?? Infinity)) oldest = waiter;
    }
    if (oldest?.hint !== hint) return false;

    oldest.reserves = true;
    return true;
  }

  /** Subscribes if there are waiters and no subscription. Call it on each poll, which restores a lost one. */
  listen(): void {
    if (this.#subscription || this.#byPayload.size === 0 || clock.now() / 1_000 < this.#nextAttempt) return;
    const subscription = (this.#subscription = new AbortController());
    this.#nextAttempt = clock.now() / 1_000 + RETRY;
    const { signal } = subscription;
    const ended = () => {
      if (this.#subscription === subscription) this.#subscription = undefined;
      subscription.abort();
    };
    const moved = () => {
      ended();
      this.#nextAttempt = 0;
      this.listen();
    };
    const failed = (error: unknown) => {
      ended();
      if (!isPermanent(error)) return;
      this.#nextAttempt = Math.max(this.#nextAttempt, clock.now() / 1_000) + RETRY_REFUSED;
      this.#warn(`wake-ups are not available, so waiters poll: ${error.message}`);
    };
    const opened = (payloads: Payloads | void) => {
      this.#endOpened = ended;
      this.#opened = signal;
      this.#payloads = payloads;
      for (const payload of Array.from(this.#byPayload.keys())) {
        if (payloads) payloads.add(payload);
        // A release before this moment was missed.
        else this.#wake(payload);
      }
    };

    const opening = this.#subscribe({
      message: (payload) => this.#wake(payload),
      subscribed: (payloads) => this.#wakeOnce(payloads),
      ended,
      moved,
      failed,
      signal,
    });
    const timeout = AbortSignal.timeout(this.#connectTimeout);
    unlessAborted(timeout, () => timeout.reason, opening).then(opened, failed);
  }

  /** Makes the next poll subscribe again. Call it after a timeout: whatever silenced one connection may have hit both. */
  resubscribe(): void {
    this.#endOpened?.();
  }

  /** Ends the subscription permanently. */
  close(): void {
    this.#nextAttempt = Infinity;
    clearTimeout(this.#idleTimer);
    this.#subscription?.abort();
  }

  /** A waiter for a permit has many payloads, and must ask only once for them all. */
  #wakeOnce(payloads: Iterable<string>): void {
    const hints = new Set<() => void>();
    for (const payload of payloads) this.#wake(payload, ({ hint }) => hints.add(hint));
    for (const hint of hints) hint();
  }

  /** Wakes every reader, a writer that has reserved the lock, and one writer in turn: only one of those can get it. */
  #wake(payload: string, wake = (waiter: Waiter) => waiter.hint()): void {
    const waiting = this.#byPayload.get(payload);
    if (!waiting) return;
    const all = [...waiting];
    const writer = all.find(({ shared }) => !shared);
    const reserver = all.find(({ reserves }) => reserves);
    if (reserver && reserver !== writer) wake(reserver);
    if (writer) {
      waiting.delete(writer);
      waiting.add(writer);
      writer.woken = true;
      wake(writer);
    }
    for (const waiter of all) if (waiter.shared) wake(waiter);
  }

  #closeWhenIdle(): void {
    if (!this.#subscription) return;
    clearTimeout(this.#idleTimer);
    this.#idleTimer = setTimeout(() => {
      if (this.#byPayload.size > 0) return;
      this.#subscription?.abort();
      this.#subscription = undefined;
    }, IDLE);
    this.#idleTimer.unref?.();
  }
}
