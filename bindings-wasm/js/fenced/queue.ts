// Makes the fenced transactions of one lease, or for one name, run one at a time, in FIFO order. If they waited for the
// fence's row in the database, they would fill the application's pool, which renewals may need too.
import { Alarm } from "../runtime/alarm.js";
import { clock } from "../runtime/clock.js";
import { deferred } from "../lease/held-lease.js";
import type { Instant, Micros, Token } from "../base/vocabulary.js";
import { Heartbeat } from "../runtime/workers.js";
import { FenceTimeoutError, about } from "./errors.js";

/** How often a waiting call checks its lease. */
const CHECK_INTERVAL: Micros = 1_000_000;

const BEHIND_BLOCK =
  "timed out waiting for the fence, which is blocked by an earlier fenced transaction in this process; if that " +
  "one waits for this call, they are nested, which cannot work";

const BEHIND_WAIT =
  "timed out waiting for the fence, behind an earlier call in this process that is waiting for a connection, or is " +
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
  /** The highest token that a call has received. A lease's calls have received none. */
  newestToken: Token | undefined;
  /** The function that gives each waiting call its turn, oldest first. */
  readonly #waiters = new Map<Place, () => void>();
  /** Set if the calls can belong to several HTTP requests of a Worker, whose runtime cancels them without notice. */
  readonly #heartbeats: WeakMap<Place, Heartbeat> | undefined;
  /** The call that has the turn. */
  #current: Place | undefined;
  #isBlockRunning = false;
  /** When a block last began or ended. */
  #changedAt: Instant = 0;

  constructor({ spansRequests = false } = {}) {
    this.#heartbeats = spansRequests ? new WeakMap() : undefined;
  }

  get isIdle(): boolean {
    return this.#current === undefined;
  }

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
    this.#heartbeats?.set(place, new Heartbeat(() => this.#skipCancelled()));
    this.#skipCancelled();
    if (this.isIdle) {
      this.#current = place;
      return;
    }

    try {
      await this.#wait(place);
    } catch (error) {
      this.leave(place);
      throw error;
    }
  }

  beginBlock(): void {
    this.#setBlockRunning(true);
  }

  leave(place: Place): void {
    this.#heartbeats?.get(place)?.stop();
    if (this.#current === place) this.#passTurn();
  }

  #skipCancelled(): void {
    while (this.#current && this.#heartbeats?.get(this.#current)?.isOverdue) this.#passTurn();
  }

  #passTurn(): void {
    if (this.#isBlockRunning) {
      this.#setBlockRunning(false);
    }

    const [next] = this.#waiters.keys();
    this.#current = next;
    if (next) {
      this.#waiters.get(next)!();
      this.#waiters.delete(next);
    }
  }

  async #wait(place: Place): Promise<void> {
    const turn = deferred<void>();
    const review = () => {
      try {
        alarm.set(this.#nextReview(place));
      } catch (error) {
        this.#waiters.delete(place);
        turn.reject(error);
      }
    };

    const alarm = new Alarm(review);
    this.#waiters.set(place, turn.resolve);
    review();
    try {
      await turn.promise;
    } finally {
      // In a Worker, only the HTTP request that has set a timer can clear it.
      alarm.clear();
    }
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
