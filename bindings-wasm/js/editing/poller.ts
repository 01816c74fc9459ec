// Decides when to ask who holds some locks.
import { clock } from "../runtime/clock.js";
import { StoreError } from "../base/errors.js";
import { lifetimeOf } from "../base/lifetime.js";
import { permanent } from "../stores/failures.js";
import type { HttpStore } from "../stores/http/store.js";
import { type Row, readRows } from "./requests.js";
import { Timer } from "./timer.js";

/** A pause grows to this many ms, or to two intervals if that is more. */
const MAX_PAUSE = 30_000;

/** Gets the outcome of each poll. There are no `rows` after a failure. */
type Report = (rows: Row[] | undefined, error: Error | undefined) => void;

/** Polls while it is active and the tab is visible. No failure stops it, since a new login or deployment can end any. */
export class Poller {
  readonly #timer = new Timer();
  #current: AbortController | undefined;
  #isActive = false;
  #failures = 0;
  /** Set from `retry` until that poll ends, so that frequent answers cannot keep restarting it. */
  #isRetrying = false;
  /** The end of the pause after a 429, which nothing shortens. */
  #notBefore = 0;

  constructor(
    private readonly store: HttpStore,
    private readonly names: string[],
    private readonly interval: number,
    private readonly report: Report,
  ) {}

  setActive(active: boolean): void {
    const lifetime = lifetimeOf(this.store)!;
    this.#isActive = active && !lifetime.isClosed;
    if (this.#isActive) {
      lifetime.add(this);
      globalThis.document?.addEventListener("visibilitychange", this.refresh);
      globalThis.addEventListener?.("online", this.refresh);
      this.store.endpoint.onAnswer.add(this.retry);
    } else {
      lifetime.delete(this);
      globalThis.document?.removeEventListener("visibilitychange", this.refresh);
      globalThis.removeEventListener?.("online", this.refresh);
      this.store.endpoint.onAnswer.delete(this.retry);
    }
    this.refresh();
  }

  close(): void {
    this.setActive(false);
  }

  /** Discards the poll in flight, and starts another as soon as it may. */
  readonly refresh = (): void => {
    this.#current?.abort();
    this.#schedule(0);
  };

  /** Ends the pause after a failed poll, because another request has shown that the server is back. */
  readonly retry = (): void => {
    if (this.#failures === 0 || this.#isRetrying) return;
    this.#isRetrying = true;
    this.refresh();
  };

  #schedule(pause: number): void {
    if (!this.#isActive || globalThis.document?.hidden) this.#timer.clear();
    else this.#timer.set(pause, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    const early = this.#notBefore - clock.now();
    if (early > 0) return this.#schedule(early / 1_000);
    const { signal } = (this.#current = new AbortController());
    let rows: Row[] | undefined;
    let error: Error | undefined;
    try {
      rows = await readRows(this.store, this.names, signal);
      if (rows.length > 0 && rows.every(({ state }) => state === "denied")) {
        error = permanent("permission", "the user is not logged in, or may not see who is editing");
      }
    } catch (thrown) {
      error = thrown as Error;
    }
    if (error instanceof StoreError && error.kind === "overloaded") {
      const retryAfter = error.failure.kind === "refused" ? error.failure.retryAfter : 0;
      this.#notBefore = clock.now() + Math.max(retryAfter ?? 0, this.#pause(2 ** (this.#failures + 1)) * 1_000);
    }
    if (signal.aborted) return;
    this.#failures = error ? this.#failures + 1 : 0;
    this.#isRetrying = false;
    if (!error) {
      for (const retry of this.store.endpoint.onAnswer) retry();
    }
    const singleRequests = rows?.filter((row) => row.fallback).length ?? 0;
    this.#schedule(this.#pause(Math.max(2 ** this.#failures, singleRequests)));
    this.report(rows, error);
  }

  /** The jitter spreads the tabs that an outage has brought into step. */
  #pause(intervals: number): number {
    return Math.min(this.interval * intervals, Math.max(MAX_PAUSE, this.interval * 2)) * (1 + Math.random() / 10);
  }
}
