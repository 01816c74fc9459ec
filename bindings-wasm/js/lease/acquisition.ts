// One call of `LockManager.acquire`, which may need several requests: for its names, slots and turnstiles.
import { Alarm } from "../runtime/alarm.js";
import { clock } from "../runtime/clock.js";
import { closedError } from "../base/errors.js";
import { forwardAbort } from "./lease-group.js";
import type { Lifetime, Member } from "../base/lifetime.js";
import type { Owner, Part } from "./owner.js";
import type { RequestReport } from "./request-report.js";
import type { Instant } from "../base/vocabulary.js";
import { IN_WORKER } from "../runtime/workers.js";

/** How long the store has for the clean-up of a wait that is given up, in µs. */
const CLEAN_UP = 1_000_000;

export class Acquisition implements Member, Owner {
  /** Set once the work has ended, and its success is being recorded before the release. */
  isRecording = false;
  /** Set once it has all its leases. Until then they protect no work, and each is taken again after a loss. */
  isComplete = false;
  /** It stays unset for a campaign and for a period, which wait by design. */
  waitsSince: Instant | undefined;
  readonly report: RequestReport | undefined;
  readonly #lifetime: Lifetime;
  readonly #name: string;
  readonly #caller: AbortSignal | undefined;
  readonly #parts = new Set<Part>();
  #state: "waiting" | "granted" | "failed" = "waiting";
  #controller: AbortController | undefined;
  #unlink: (() => void) | undefined;
  #cleanUp: Promise<void> | undefined;
  #cleanedUp: (() => void) | undefined;

  constructor(lifetime: Lifetime, name: string, caller: AbortSignal | undefined, report: RequestReport | undefined) {
    this.#lifetime = lifetime;
    this.#name = name;
    this.#caller = caller;
    this.report = report;
    if (report) report.lock = name;
  }

  /** Aborts at `close`, and until the grant also with the caller's signal. A single request does not need it. */
  get signal(): AbortSignal {
    if (!this.#controller) this.#unlink = forwardAbort(this.#caller, (this.#controller = new AbortController()));
    return this.#controller.signal;
  }

  /** Hands the result of `acquire` to the caller. After an abort, it rejects when the store is cleaned up. */
  async run<Lease extends { release(): unknown } | null>(acquire: () => Promise<Lease>): Promise<Lease> {
    if (this.#lifetime.isClosed) throw closedError(this.#name);
    this.#lifetime.add(this);
    let lease: Lease | undefined;
    try {
      lease = await acquire();
      if (this.#lifetime.isClosed) throw closedError(this.#name);
      this.#controller?.signal.throwIfAborted();
      this.#state = "granted";
      this.isComplete = true;
      return lease;
    } catch (error) {
      this.#state = "failed";
      lease?.release();
      // The caller may close its client next. In a Worker, its response ends the clean-up.
      if (IN_WORKER || this.#caller?.aborted || this.#lifetime.isClosed) await this.#awaitCleanUp();
      throw error;
    } finally {
      this.#unlink?.();
      this.#leaveIfOver();
    }
  }

  waitAborted(wasBusy: boolean): void {
    if (this.report) this.report.atTimeout = wasBusy ? "busy" : "failed";
  }

  add(part: Part): void {
    this.#parts.add(part);
  }

  delete(part: Part): void {
    this.#parts.delete(part);
    if (this.#parts.size === 0) this.#cleanedUp?.();
    this.#leaveIfOver();
  }

  /** Leases that the caller has not got yet protect no work, so the end of the wait releases them. */
  async close(): Promise<void> {
    if (this.isRecording) await this.#awaitCleanUp();
    const reason = closedError(this.#name);
    this.#controller?.abort(reason);
    for (const part of this.#parts) part.cancel?.(reason);
    // All are stopped first, because a listener of one's signal may release the whole group.
    const held = this.#state === "granted" ? [...this.#parts].flatMap((part) => part.abandon?.() ?? []) : [];
    for (const lease of held) lease.abandon();
    await this.#awaitCleanUp();
    for (const part of this.#parts) part.stop?.();
  }

  #leaveIfOver(): void {
    if (this.#state !== "waiting" && this.#parts.size === 0) this.#lifetime.delete(this);
  }

  #awaitCleanUp(): Promise<void> {
    return (this.#cleanUp ??= new Promise((resolve) => {
      if (this.#parts.size === 0) return resolve();
      const alarm = new Alarm(resolve);
      alarm.set(clock.now() + CLEAN_UP);
      this.#cleanedUp = () => (alarm.clear(), resolve());
    }));
  }
}
