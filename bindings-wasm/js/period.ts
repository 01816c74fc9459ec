// Runs a job once per period. As in Tenure's other clients, the record is the fence `NAME~done`, in Unix seconds.
import { isPermanent, printable } from "./errors.js";
import type { HeldLease } from "./held-lease.js";
import type { PeriodOptions } from "./options.js";
import type { Store } from "./store.js";

/** The timeout of one request, how long a failed one is retried, and the pause before each retry. In ms. */
const TIMEOUT = 5_000;
const RETRY_FOR = 30_000;
const RETRY_PAUSE = 250;

/** The lease of a job that is due. */
export type Turn = HeldLease & {
  /** Records that the job succeeded, and releases the lease. `request` does this when its callback has succeeded. */
  done(): Promise<boolean>;
};

/** The period in which a job was started. Create it before waiting for the lock. @internal */
export class Period {
  readonly #raiseFence: NonNullable<Store["raiseFence"]>;
  readonly #name: string;
  readonly #options: PeriodOptions;
  /** In ms. */
  readonly #time: number;
  readonly #length: number;
  /** In seconds. */
  readonly #start: number;
  readonly #end: number;

  constructor(store: Store, name: string, options: PeriodOptions) {
    if (!store.raiseFence) {
      const advice = "use Redis, PostgreSQL, etcd, D1 or R2";
      throw new DOMException(`this store has no fences, in which periods are recorded: ${advice}`, "NotSupportedError");
    }
    const { oncePer, atLeast, offset = 0, due = Date.now() } = options;
    this.#raiseFence = store.raiseFence;
    this.#name = name;
    this.#options = options;
    const [time, length] = ([this.#time, this.#length] = [Number(due), Number(oncePer ?? atLeast)]);
    const start = oncePer === undefined ? time : Math.floor((time - offset) / length) * length + Number(offset);
    this.#start = Math.floor(start / 1_000);
    this.#end = Math.ceil((start + length) / 1_000);
  }

  /** Returns the turn if the job must run. Otherwise, and if it throws, the lease is released. */
  async begin(lease: HeldLease): Promise<Turn | null> {
    let turn: Turn | null = null;
    try {
      if (!(await this.#isDue())) return null;
      lease.check();
      return (turn = Object.assign(lease, { done: () => this.#done(lease) }));
    } finally {
      if (!turn) await lease.release();
    }
  }

  /** Whether a run counts from its start, and not only once it has succeeded. */
  get #recordsFirst(): boolean {
    return this.#options.oncePer === undefined || Boolean(this.#options.noRetry);
  }

  async #isDue(): Promise<boolean> {
    const now = () => Math.max(Date.now(), this.#time);
    let recorded = await this.#raise(this.#start);
    if (recorded === undefined && this.#recordsFirst) {
      const fromNow = this.#options.oncePer === undefined && this.#options.due === undefined;
      recorded = await this.#raise(fromNow ? Math.ceil((now() + this.#length) / 1_000) : this.#end);
    }
    if (recorded === undefined) return true;
    if (recorded <= Math.ceil((now() + 2 * this.#length) / 1_000)) return false;
    const name = printable(this.#name);
    throw new RangeError(
      `the job "${name}" is recorded as done until ${recorded - Math.floor(now() / 1_000)} s from now, which is more ` +
        "than two periods: a machine's clock is wrong, or the period was shortened; correct the clocks, and then " +
        `wait, or delete the fence "${name}~done" in the store`,
    );
  }

  async #done(lease: HeldLease): Promise<boolean> {
    try {
      if (!this.#recordsFirst) await this.#raise(this.#end, true);
    } finally {
      await lease.release();
    }
    return lease.release();
  }

  /** Raises the record, or returns it if it is higher. */
  async #raise(seconds: number, hasRun = false): Promise<number | undefined> {
    const giveUp = performance.now() + RETRY_FOR;
    for (;;) {
      try {
        const token = BigInt(Math.max(seconds, 1));
        const highest = await this.#raiseFence(`${this.#name}~done`, token, AbortSignal.timeout(TIMEOUT));
        return highest === undefined ? undefined : Number(highest);
      } catch (error) {
        // Giving up after the job would repeat it, and these are often repaired within seconds.
        const isFinal = isPermanent(error) && !(hasRun && ["authentication", "permission"].includes(error.kind));
        if (isFinal || performance.now() >= giveUp) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_PAUSE));
    }
  }
}
