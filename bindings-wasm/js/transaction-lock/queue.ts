// Runs the calls on one transaction in order, because their statements share settings.
import { sharedByCopies } from "../base/copies.js";
import { Alarm } from "../runtime/alarm.js";
import { clock } from "../runtime/clock.js";
import type { Instant } from "../base/vocabulary.js";

/** One call in a queue. @internal */
export interface Call {
  readonly deadline: Instant;
  readonly signal: AbortSignal | undefined;
}

const queues = sharedByCopies("transactionQueues", new WeakMap<object, CallQueue>());

/** @internal */
export function queueOf(transaction: object): CallQueue {
  const queue = queues.get(transaction) ?? new CallQueue();
  queues.set(transaction, queue);
  return queue;
}

/** @internal */
export class CallQueue {
  /** The function that wakes each call, oldest first. The first call is running. */
  readonly #calls = new Map<Call, () => void>();
  /** Whether the running call waits for another session. */
  #isBlocked = false;

  /**
   * Resolves to whether the call's turn has come. Whatever the outcome, the call must `leave`.
   *
   * The deadline applies only behind a call that waits, so that tries of free locks all succeed.
   */
  async enter(call: Call): Promise<boolean> {
    let resume = () => {};
    const wake = () => resume();
    this.#calls.set(call, wake);

    const alarm = new Alarm(wake);
    call.signal?.addEventListener("abort", wake);
    try {
      while (!this.#isRunning(call)) {
        call.signal?.throwIfAborted();
        if (clock.now() < call.deadline) alarm.set(call.deadline);
        else if (this.#isBlocked) return false;

        await new Promise<void>((resolve) => (resume = resolve));
      }
      return true;
    } finally {
      alarm.clear();
      call.signal?.removeEventListener("abort", wake);
    }
  }

  /** Tells the later calls that the running one waits for another session. */
  reportBlocked(): void {
    this.#isBlocked = true;
    for (const wake of this.#calls.values()) wake();
  }

  leave(call: Call): void {
    if (this.#isRunning(call)) this.#isBlocked = false;
    this.#calls.delete(call);

    const [wakeNext] = this.#calls.values();
    wakeNext?.();
  }

  #isRunning(call: Call): boolean {
    const [first] = this.#calls.keys();
    return first === call;
  }
}
