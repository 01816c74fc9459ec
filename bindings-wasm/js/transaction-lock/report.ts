// Tells a call's hooks how it has ended, and that its wait is long.
import { isTimeout } from "../base/abort.js";
import { clock } from "../runtime/clock.js";
import { LeaseDeniedError, printable, sanitised } from "../base/errors.js";
import type { RequestEnd } from "../base/options.js";
import type { TransactionLockRequest } from "../generated/types.js";
import { admitWarning } from "../lease/warning-limit.js";
import { IN_WORKER } from "../runtime/workers.js";
import type { TransactionLockOptions } from "./arguments.js";

/** The overdue calls for each lock. Only the first of them warns. */
const crowds = new Map<string, Set<CallReport>>();

/** @internal */
export class CallReport {
  readonly began = clock.now();
  /** They have not been checked yet. */
  readonly #options: TransactionLockOptions;
  #lock = "";

  constructor(options: TransactionLockOptions) {
    this.#options = options;
  }

  /** A key without a name gets a prefix, by which metrics can group it. */
  identify({ name, numbers }: Pick<TransactionLockRequest, "name" | "numbers">): void {
    this.#lock = name ?? `${numbers.length > 1 ? "pair" : "number"}:${numbers.join()}`;
  }

  /** Notes that the wait is long, and returns whether to find the holder and `warn`. */
  becomeOverdue(): boolean {
    const crowd = crowds.get(this.#lock) ?? new Set();
    crowd.add(this);
    // A Worker's runtime can cancel a call without notice, which would silence its lock for ever.
    if (!IN_WORKER) crowds.set(this.#lock, crowd);
    return crowd.size === 1 && admitWarning(clock.now(), (message) => this.#warn(message));
  }

  warn(holder: string): void {
    const seconds = Math.floor((clock.now() - this.began) / 1_000_000);
    this.#warn(`still waiting for "${printable(this.#lock)}" after ${seconds} s: its holder is ${sanitised(holder)}`);
  }

  granted(): void {
    this.#end("granted");
  }

  failed(error: unknown): void {
    const { signal } = this.#options;
    if (signal?.aborted && error === signal.reason) this.#end(isTimeout(error) ? "busy" : "cancelled");
    else this.#end(error instanceof LeaseDeniedError ? "busy" : "failed");
  }

  #end(outcome: RequestEnd["outcome"]): void {
    const crowd = crowds.get(this.#lock);
    crowd?.delete(this);
    if (crowd?.size === 0) crowds.delete(this.#lock);

    const { onRequestEnd } = this.#options;
    if (typeof onRequestEnd !== "function") return;
    const waitedMs = (clock.now() - this.began) / 1_000;
    void callHook("onRequestEnd", onRequestEnd, { lock: this.#lock, outcome, waitedMs, heldMs: 0 });
  }

  #warn(message: string): void {
    const { onWarning } = this.#options;
    if (onWarning) void callHook("onWarning", onWarning, message);
    else console.warn(`tenure: ${message}`);
  }
}

async function callHook<Value>(name: string, hook: (value: Value) => unknown, value: Value): Promise<void> {
  try {
    await hook(value);
  } catch (mistake) {
    console.error(`tenure: ${name} threw`, mistake);
  }
}
