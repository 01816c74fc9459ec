// Orders the requests that one manager makes for one name. Only the first competes at the store, and the next starts as
// soon as that one is over. The store still decides who holds the lock, so safety does not depend on this queue.
import { clock } from "./clock.js";
import type { Instant } from "./vocabulary.js";

const { Cloudflare } = globalThis as { Cloudflare?: { compatibilityFlags?: Record<string, boolean> } };

/**
 * In Cloudflare Workers, a manager may be shared by several HTTP requests. Each must do its own I/O, and the runtime can
 * cancel one without notice.
 */
export const IN_WORKER = Cloudflare !== undefined;

/** Before the compatibility date 2024-10-14, one HTTP request cannot wake another, so all go to the store. */
const CAN_WAKE = Cloudflare?.compatibilityFlags?.["handle_cross_request_promise_resolution"] !== false;

/** How often a waiter in a Worker checks that the request ahead of it still runs, in ms. */
const CHECK_INTERVAL = 1_000;

/** A request whose timer is this late was cancelled by the runtime, in µs. */
const CANCELLED_AFTER = 2_000_000;

export interface Queued {
  /** Starts competing at the store. */
  start(): void;
  /** Says that the lock may have become free. */
  hint(): void;
  /** When the request's timer runs next, or `Infinity` before it has started. */
  readonly due: Instant;
  /** Stops listing a request that the runtime seems to have cancelled. It must do no I/O. */
  forget(): void;
}

export class LocalQueue<Request extends Queued> {
  /** The requests that have not started, and how to start each. */
  readonly #waiting = new Map<Request, Turn>();
  readonly #started = new Set<Request>();
  #head: Request | undefined;
  /** When the head must have started. */
  #headDue = 0;

  get isEmpty(): boolean {
    return this.#started.size === 0 && this.#waiting.size === 0;
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /** The request that holds back later ones. */
  get head(): Request | undefined {
    const head = this.#head;
    if (head && seemsCancelled(head.due === Infinity ? this.#headDue : head.due)) {
      head.forget();
      this.remove(head);
    }
    return this.#head;
  }

  add(request: Request): void {
    if (this.head && CAN_WAKE) {
      this.#waiting.set(request, this.#turn(request));
    } else {
      this.#promote(request, IN_WORKER ? clock.now() : 0);
      request.start();
    }
  }

  /** Starts `request` now, without regard to the others. */
  bypass(request: Request): void {
    this.#started.add(request);
    request.start();
  }

  /** Lets the next request start, although `request` is not over. */
  pass(request: Request): void {
    if (this.#head !== request) return;
    this.#head = undefined;
    for (const [next, turn] of this.#waiting) {
      this.#waiting.delete(next);
      if (seemsCancelled(turn.due)) {
        next.forget();
        turn.isPassed = true;
        continue;
      }
      this.#promote(next, turn.due);
      turn.cancelChecks();
      return turn.begin();
    }
  }

  remove(request: Request): void {
    this.#waiting.get(request)?.cancelChecks();
    this.#waiting.delete(request);
    this.#started.delete(request);
    this.pass(request);
  }

  /** Tells the first request at the store that the lock may be free. */
  hint(): void {
    if (!IN_WORKER) this.#started.values().next().value?.hint();
  }

  #promote(request: Request, due: Instant): void {
    this.#head = request;
    this.#started.add(request);
    this.#headDue = due;
  }

  /** A promise's callback runs in the context that created it. It also keeps a long queue from growing the stack. */
  #turn(request: Request): Turn {
    let begin!: () => void;
    let timer: ReturnType<typeof setTimeout> | undefined;
    let checking = IN_WORKER;
    const check = () => {
      turn.due = clock.now() + CHECK_INTERVAL * 1_000;
      if (turn.isPassed) begin();
      else if (checking && this.head) timer = setTimeout(check, CHECK_INTERVAL);
    };
    void new Promise<void>((resolve) => (begin = resolve)).then(() => {
      clearTimeout(timer);
      request.start();
    });
    const turn = { begin, cancelChecks: () => (checking = false), due: 0, isPassed: false };
    if (checking) {
      turn.due = clock.now() + CHECK_INTERVAL * 1_000;
      timer = setTimeout(check, CHECK_INTERVAL);
    }
    return turn;
  }
}

interface Turn {
  begin(): void;
  cancelChecks(): void;
  /** In a Worker, when the waiter checks next. */
  due: Instant;
  /** Set if others have overtaken it. If it was only late, it starts at its next check. */
  isPassed: boolean;
}

function seemsCancelled(due: Instant): boolean {
  return IN_WORKER && clock.now() > due + CANCELLED_AFTER;
}
