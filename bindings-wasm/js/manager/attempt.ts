// Writes the record of a scheduled job's last attempt (adapters/tokio/src/job_run.rs). It never fails the job.
import { briefly } from "../runtime/briefly.js";
import { askDirectly } from "../stores/direct-request.js";
import { isPermanent } from "../base/errors.js";
import type { HeldLease } from "../lease/held-lease.js";
import { encodeRecord, hostName } from "../base/holder-text.js";
import type { Owner } from "../lease/owner.js";
import type { Holders } from "../base/store.js";

/** @internal */
export type JobEnding = "succeeded" | "failed" | "stopped";

/** The longest wait for the record of the start, in ms. It is also limited to a fiftieth of the TTL. */
const MAX_DELAY = 500;

/** The pause before the one retry of a write, which may have met a short lock on the table. In ms. */
const RETRY_PAUSE = 100;

/** @internal */
export class AttemptRecord {
  readonly #holders: Holders;
  readonly #lease: HeldLease;
  readonly #owner: Owner;
  #text: string;
  #firstWrite: Promise<void> | undefined;
  #lastWrite: Promise<void> | undefined;

  /** `lease` is that of the job's own lock. */
  constructor(holders: Holders, lease: HeldLease, owner: Owner) {
    this.#holders = holders;
    this.#lease = lease;
    this.#owner = owner;
    this.#text = encodeRecord(hostName(), process.pid, holders.identity?.label);
  }

  /** Waits briefly for the record, so that an early crash leaves one. */
  start(): Promise<void> {
    this.#firstWrite = this.#write();
    return briefly(this.#firstWrite, Math.min(this.#lease.ttl / 50_000, MAX_DELAY));
  }

  /** Notes that the job has just ended. Call it once. */
  noteEnding(ending: JobEnding): void {
    this.#text += `&ended=${Date.now()}&state=${ending}`;
  }

  /** Writes the ending once, within one request's timeout. */
  writeEnding(): Promise<void> {
    return (this.#lastWrite ??= this.#write());
  }

  async #write(): Promise<void> {
    const { name, grantedToken } = this.#lease;
    const text = this.#text;
    const earlier = this.#firstWrite;
    const send = (signal: AbortSignal) => this.#holders.writeAttempt(name, grantedToken, text, signal);
    const sendInOrder = async (signal: AbortSignal) => {
      // On another connection, the end could overtake the start.
      await earlier;
      try {
        await send(signal);
      } catch (error) {
        if (signal.aborted || isPermanent(error)) return;
        await new Promise((resolve) => setTimeout(resolve, RETRY_PAUSE));
        await send(signal);
      }
    };

    // `close` waits briefly for the parts of a call.
    const part = {};
    this.#owner.add(part);
    await askDirectly(sendInOrder).catch(() => {});
    this.#owner.delete(part);
  }
}
