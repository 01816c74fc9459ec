// Runs a job once per period: sends the requests that the core's `PeriodCheck` asks for, and reports its decision.
import { derivedName } from "../wasm/access.js";
import type { Acquisition } from "../lease/acquisition.js";
import { identifies } from "../lease/arguments.js";
import { AttemptRecord, type JobEnding } from "./attempt.js";
import { clock } from "../runtime/clock.js";
import { askDirectly } from "../stores/direct-request.js";
import { LeaseLostError, TimeLimitError, abortReason, isPermanent, printable } from "../base/errors.js";
import type { Bindings } from "../generated/glue.js";
import type { Bounds, FailedRaise, PeriodStep, Periods, RecordFailure } from "../generated/types.js";
import type { HeldLease } from "../lease/held-lease.js";
import { hasStopped, watchForStop } from "./job-stop.js";
import { instance } from "../wasm/module.js";
import type { RequestOptions } from "../base/options.js";
import { unlessAborted, warnEachTime } from "../stores/self-check.js";
import type { Shared } from "../lease/shared.js";
import { type Holders, type Store, holdersOf } from "../base/store.js";

const REPAIR =
  "check the clocks first; then `tenure period show` prints the record, and `tenure period reset` changes it " +
  "(on Durable Objects and D1, change it as docs/stores/cloudflare.md describes)";

/** The latest time that a `Date` can hold, in ms. */
const MAX_DATE = 8.64e15;

/** The lease of a job that is due. */
export type Turn<Lease = HeldLease> = Lease & {
  /** The period that this run belongs to. Its end is the start of the next. */
  readonly period: { readonly start: Date; readonly end: Date };
  /**
   * Records that the job succeeded, and releases the lease. `request` does this when its callback has succeeded. If the
   * lease's signal or the request's has told the job to stop, it warns, and only releases.
   */
  done(): Promise<boolean>;
};

/** A single lease, or those of a multi-lock. */
type Releasable = Pick<HeldLease, "check" | "ended" | "release" | "signal">;

/** The period in which a job was started. Create it before waiting for the lock. @internal */
export class Period {
  readonly #check: NonNullable<ReturnType<Bindings["new_period"]>>;
  readonly #bounds: Turn["period"];
  readonly #raiseFence: NonNullable<Store["raiseFence"]>;
  /** Set if the job records its attempts. */
  readonly #holders: Holders | undefined;
  readonly #shared: Shared;
  readonly #name: string;
  readonly #options: RequestOptions;
  /** Set by `begin`. */
  #acquisition!: Acquisition;
  #attempt: AttemptRecord | undefined;
  #hasEnded = false;
  /** Set while the success is being recorded, and once it is. */
  #recording: Promise<unknown> | undefined;
  /** The release of a job that was told to stop. */
  #stopping: Promise<boolean> | undefined;

  constructor(store: Store, shared: Shared, name: string, options: RequestOptions) {
    const { due, noRetry, period } = options;
    const current = instance();
    const scheduled = { periods: toPeriods(options), due: due === undefined ? due : Number(due), noRetry };
    const check = current.bindings.new_period(scheduled, Date.now());
    if (!check) {
      throw new RangeError(
        period
          ? "period.end must be at least one second after period.start, and due must be between them"
          : "oncePer and offset are in milliseconds, and must be whole seconds, such as 60_000",
      );
    }
    // It is collected with its instance, like a machine that is not freed.
    current.machines++;
    if (!store.raiseFence) {
      const advice =
        store.madeBy === "http"
          ? "run the job on your server"
          : "use Redis, PostgreSQL, etcd, Durable Objects, D1 or R2";
      throw new DOMException(`this store has no fences, in which periods are recorded: ${advice}`, "NotSupportedError");
    }
    const { start, end }: Bounds = check.bounds();
    this.#check = check;
    this.#bounds = { start: toDate(start), end: toDate(end) };
    this.#raiseFence = store.raiseFence;
    const holders = holdersOf(store);
    this.#holders = holders?.identity || identifies(options, shared.defaults) ? holders : undefined;
    this.#shared = shared;
    this.#name = name;
    this.#options = options;
    if (check.is_distant(Date.now())) {
      this.#warn(
        `the job "${printable(name)}" is scheduled for ${this.#bounds.start.toISOString()}, so this run or later ones ` +
          "may be skipped: give `due` and `period` as dates, or in milliseconds since 1970",
      );
    }
  }

  /**
   * Returns the turn if the job must run. Otherwise, and if it throws, the lease is released. The acquisition's signal
   * ends the requests for the record, also those after the job. `own` is the lease of the job's own lock.
   */
  async begin<Lease extends Releasable>(
    lease: Lease,
    own: HeldLease,
    acquisition: Acquisition,
  ): Promise<Turn<Lease> | null> {
    const { signal, report } = (this.#acquisition = acquisition);
    acquisition.isComplete = true;
    let turn: Turn<Lease> | null = null;
    try {
      const isDue = this.#isDue(await this.#drive());
      if (report) report.job = isDue ? "failed" : "not_due";
      if (!isDue) return null;

      lease.check();
      if (this.#holders) {
        await this.#startAttempt(lease, new AttemptRecord(this.#holders, own, acquisition));
        lease.check();
      }
      if (this.#options.signal) void lease.ended.then(watchForStop(this.#options.signal));
      return (turn = Object.assign(lease, { period: this.#bounds, done: () => this.#done(lease) }));
    } finally {
      const released = turn ? undefined : lease.release();
      // After an abort, the acquisition waits for it, within a bound.
      if (!signal.aborted) await released;
    }
  }

  /** Records the start of the run, and makes the lease's release record its end. */
  #startAttempt(lease: Releasable, attempt: AttemptRecord): Promise<void> {
    this.#attempt = attempt;
    const release = lease.release.bind(lease);
    lease.release = async () => {
      this.#noteEnding(this.#wasToldToStop(lease) ? "stopped" : "failed");
      const [, isConfirmed] = await Promise.all([attempt.writeEnding(), release()]);
      return isConfirmed;
    };
    return attempt.start();
  }

  /** A callback's failure aborts the lease's signal too, which does not count. */
  #wasToldToStop({ signal }: Releasable): boolean {
    const { reason } = signal;
    const isRelease = reason instanceof LeaseLostError && reason.reason === "released";
    const isAfterFailure = isRelease && !(reason instanceof TimeLimitError);
    const caller = this.#options.signal;
    return (signal.aborted && !isAfterFailure) || (caller ? hasStopped(caller) : false);
  }

  #noteEnding(ending: JobEnding): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;

    const { report } = this.#acquisition;
    if (report && ending === "succeeded") report.job = "done";
    this.#attempt?.noteEnding(ending);
  }

  #isDue(step: PeriodStep): boolean {
    if (step.kind !== "otherRecord" && step.kind !== "recordAhead") return step.kind === "run";
    const job = `the job "${printable(this.#name)}"`;
    const recorded = `is recorded as done until ${toDate(step.until).toISOString()}`;
    if (step.kind === "recordAhead") {
      const causes = "a machine's clock is wrong, or the period was shortened";
      throw new RangeError(`${job} ${recorded}, which is more than two periods ahead: ${causes}; ${REPAIR}`);
    }
    this.#warn(
      `${job} is skipped, but may not have run in this period, which ends at ${this.#bounds.end.toISOString()}: it ` +
        `${recorded}, so a later period has begun, or the schedule was changed; ${REPAIR}`,
    );
    return false;
  }

  #done(lease: Releasable): Promise<boolean> {
    const { atLeast, noRetry, signal } = this.#options;
    const isRecorded = atLeast !== undefined || noRetry;
    const isCancelled = signal ? hasStopped(signal) : false;
    this.#noteEnding(lease.signal.aborted || isCancelled ? "stopped" : "succeeded");
    if (isRecorded || !this.#check.end_job(lease.signal.aborted || isCancelled)) return this.#record(lease);
    return (this.#stopping ??= lease.release().finally(() => {
      this.#warn(`the job "${printable(this.#name)}" was told to stop, so it is not recorded, and may run again`);
    }));
  }

  async #record(lease: Releasable): Promise<boolean> {
    this.#acquisition.isRecording = true;
    try {
      if (!this.#recording) this.#check.succeeded();
      await (this.#recording ??= this.#drive());
    } catch (error) {
      this.#recording = undefined;
      throw error;
    } finally {
      // While the lock is held, so that the attempt is never shown as interrupted.
      if (this.#attempt) await this.#attempt.writeEnding();
      await lease.release();
    }
    return lease.release();
  }

  /** Sends the check's requests until it has decided, or the signal aborts. */
  async #drive(): Promise<PeriodStep> {
    for (;;) {
      const step: PeriodStep = this.#check.poll();
      if (step.kind !== "raise") return step;
      const higher = await this.#raise(step.seconds, this.#acquisition.signal);
      this.#check.handle(Date.now(), higher);
    }
  }

  /** Raises the record, or returns it if it is higher. */
  async #raise(seconds: bigint, signal: AbortSignal): Promise<bigint | undefined> {
    const { defaults, errors } = this.#shared;
    const { ttl = defaults.ttl, onError = defaults.onError } = this.#options;
    const record = derivedName(this.#name, { kind: "done" });
    const started = clock.now();
    let lastError: unknown;
    for (;;) {
      try {
        return await askDirectly((timeout) => this.#raiseFence(record, seconds, timeout), signal);
      } catch (error) {
        if (signal.aborted) throw abortReason(signal, lastError);
        lastError = error;
      }
      const failed: FailedRaise = { failure: classify(lastError), elapsed: (clock.now() - started) / 1_000, ttl };
      const pause: number | undefined = this.#check.retry(failed);
      errors.failed(lastError, { lock: this.#name, request: "record" }, onError, pause !== undefined);
      if (pause === undefined) throw lastError;
      let timer: ReturnType<typeof setTimeout> | undefined;
      const paused = new Promise((resolve) => (timer = setTimeout(resolve, pause / 1_000)));
      await unlessAborted(signal, () => abortReason(signal, lastError), paused).finally(() => clearTimeout(timer));
    }
  }

  #warn(message: string): void {
    warnEachTime(this.#shared.defaults, message);
  }
}

function toPeriods({ oncePer, offset, atLeast, period }: RequestOptions): Periods {
  if (period) return { kind: "between", start: Number(period.start), end: Number(period.end) };
  if (oncePer === undefined) return { kind: "atLeast", interval: Number(atLeast) };
  return { kind: "every", length: Number(oncePer), offset: Number(offset ?? 0) };
}

function classify(error: unknown): RecordFailure {
  if (!isPermanent(error)) return "temporary";
  return error.kind === "authentication" || error.kind === "permission" ? "denied" : "permanent";
}

function toDate(seconds: bigint): Date {
  return new Date(Math.min(Number(seconds) * 1_000, MAX_DATE));
}
