// Makes the fenced transactions of one lease run one at a time, in FIFO order. If they waited for the fence's row in
// the database, they would fill the application's pool, which the lease's renewals may need too.
import { Alarm } from "../alarm.js";
import { clock } from "../clock.js";
import type { Instant, Micros } from "../vocabulary.js";
import { FenceTimeoutError, about } from "./errors.js";

/** How often a waiting call checks its lease. */
const CHECK_INTERVAL: Micros = 1_000_000;

const BEHIND_BLOCK =
  "timed out waiting for the fence, which is blocked by an earlier fenced transaction of this lease; if that one " +
  "waits for this call, they are nested, which cannot work";

const BEHIND_WAIT =
  "timed out waiting for the fence, behind an earlier call of this lease that is waiting for a connection, or is " +
  "blocked by another holder's transaction";

/** One call in a queue. @internal */
export interface Place {
  readonly lock: string;
  readonly joinedAt: Instant;
  readonly timeout: Micros;
  /** Throws if the lease has ended. */
  check(): void;
}

/** @internal */
export class FencedQueue {
  /** The function that gives each waiting call its turn, oldest first. */
  readonly #waiters = new Set<() => void>();
  #isTaken = false;
  #isBlockRunning = false;
  /** When a block last began or ended. */
  #changedAt: Instant = 0;

  /**
   * Returns how much longer a call may wait, in the queue or in the database.
   *
   * The timeout applies to the wait behind one transaction, so it starts again whenever a block begins or ends. A call
   * that gives up does not restart it: all are behind the same transaction.
   */
  remaining({ joinedAt, timeout }: Place): Micros {
    const since = Math.max(joinedAt, this.#changedAt);
    return Math.max(since + timeout - clock.now(), 0);
  }

  /** Resolves at the call's turn, which lasts until `leave`. */
  async enter(place: Place): Promise<void> {
    if (this.#isTaken) {
      await this.#wait(place);
    }
    this.#isTaken = true;
  }

  beginBlock(): void {
    this.#setBlockRunning(true);
  }

  leave(): void {
    if (this.#isBlockRunning) {
      this.#setBlockRunning(false);
    }

    const [next] = this.#waiters;
    if (next) {
      next();
    } else {
      this.#isTaken = false;
    }
  }

  #wait(place: Place): Promise<void> {
    return new Promise((resolve, reject) => {
      const stopWaiting = () => {
        alarm.clear();
        this.#waiters.delete(takeTurn);
      };
      const takeTurn = () => {
        stopWaiting();
        resolve();
      };
      const review = () => {
        try {
          alarm.set(this.#nextReview(place));
        } catch (error) {
          stopWaiting();
          reject(error);
        }
      };

      const alarm = new Alarm(review);
      this.#waiters.add(takeTurn);
      review();
    });
  }

  /** Throws if the call must stop waiting. */
  #nextReview(place: Place): Instant {
    place.check();

    const remaining = this.remaining(place);
    if (remaining === 0) {
      throw new FenceTimeoutError(about(place.lock, this.#isBlockRunning ? BEHIND_BLOCK : BEHIND_WAIT));
    }
    return clock.now() + Math.min(remaining, CHECK_INTERVAL);
  }

  #setBlockRunning(isRunning: boolean): void {
    this.#isBlockRunning = isRunning;
    this.#changedAt = clock.now();
  }
}
