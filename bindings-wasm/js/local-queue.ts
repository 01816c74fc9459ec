// Orders the requests that one manager makes for one name. Only the first competes at the store, and the next starts as
// soon as that one is over. The store still decides who holds the lock, so safety does not depend on this queue.
import { clock } from "./clock.js";
import type { Instant } from "./vocabulary.js";

const { Cloudflare } = globalThis as { Cloudflare?: { compatibilityFlags?: Record<string, boolean> } };

/**
 * In Cloudflare Workers, a manager may be shared by several HTTP requests. Each must do its own I/O, and the runtime can
 * cancel one without notice.
 */
const IN_WORKER = Cloudflare !== undefined;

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
}

export class LocalQueue<Request extends Queued> {
  /** The requests that have not started, and how to start each. */
  readonly #waiting = new Map<Request, Turn>();
  readonly #started = new Set<Request>();
  #head: Request | undefined;
  #headSince = 0;

  get isEmpty(): boolean {
    return this.#started.size === 0 && this.#waiting.size === 0;
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /** The request that holds back later ones. */
  get head(): Request | undefined {
    const head = this.#head;
    if (IN_WORKER && head && clock.now() > (head.due === Infinity ? this.#headSince : head.due) + CANCELLED_AFTER) {
      this.remove(head);
    }
    return this.#head;
  }

  add(request: Request): void {
    if (this.head && CAN_WAKE) {
      this.#waiting.set(request, this.#turn(request));
    } else {
      this.#promote(request);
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
      this.#promote(next);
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

  #promote(request: Request): void {
    this.#head = request;
    this.#started.add(request);
    if (IN_WORKER) this.#headSince = clock.now();
  }

  /** A promise's callback runs in the context that created it. It also keeps a long queue from growing the stack. */
  #turn(request: Request): Turn {
    let begin!: () => void;
    let timer: ReturnType<typeof setTimeout> | undefined;
    let checking = IN_WORKER;
    const check = () => {
      if (checking && this.head) timer = setTimeout(check, CHECK_INTERVAL);
    };
    void new Promise<void>((resolve) => (begin = resolve)).then(() => {
      clearTimeout(timer);
      request.start();
    });
    if (checking) timer = setTimeout(check, CHECK_INTERVAL);
    return { begin, cancelChecks: () => (checking = false) };
  }
}

interface Turn {
  begin(): void;
  cancelChecks(): void;
}
