// Orders the requests that one manager makes for one name. Only the first, the head, competes at the store. If it gives
// up, a later one continues its attempt, and otherwise the next starts when it is over. The store still decides who holds
// the lock, so safety does not depend on this queue.
//
// The attempt, with any turnstile, passes to the first waiter with the same `ttl` and `grace`, and is cancelled if
// there is none. So the requests per grant do not grow with the waiters, and an overloaded lock keeps serving. Permits,
// candidates and entries in a store's queue do not pass on. If the store has a queue, the next request starts once the
// head is in it. A period or a multi-lock needs more round trips after its grant, during which its signal can abort.
//
// While the head's requests time out, the first waiter with another timing asks beside it. If a longer `ttl` gets
// answers, the head yields until those who wait by then are served, except in Workers and in a store's queue.
import { clock } from "./clock.js";
import { PauseForOthers } from "./pause-for-others.js";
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
  readonly isShared: boolean;
  /** Whether it waits, and the store does not answer within the timeout that its TTL gives. */
  readonly isTimingOut: boolean;
  /** Whether it has stopped asking for that reason, until it is started again. */
  readonly hasYielded: boolean;
  /** Whether it has yielded, and `other` was made later. Such requests could otherwise overtake it forever. */
  yieldedBefore(other: this): boolean;
  readonly isAborted: boolean;
  /** Whether its attempt at the store can pass to and from other requests. */
  readonly sharesAttempt: boolean;
  hasTimingOf(other: this): boolean;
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
  readonly pause = new PauseForOthers();
  /** The latest error of any request, unless the store has replied since. */
  lastError: unknown;
  /** The requests that have not started, and how to start each. */
  readonly #waiting = new Map<Request, Turn>();
  /** Requests with `ifAvailable` that await the outcome of a head's request. */
  readonly #tries = new Map<Request, Turn>();
  readonly #started = new Set<Request>();
  /** The requests that hold back later ones, and when each must have started. Only timeouts make it more than one. */
  readonly #heads = new Map<Request, Instant>();

  get isEmpty(): boolean {
    return this.#started.size === 0 && this.#waiting.size === 0;
  }

  /** Whether a request waits behind the head, or asks beside it. */
  get hasWaiters(): boolean {
    return this.#waiting.size > 0 || this.#heads.size > 1;
  }

  get waiting(): Request[] {
    return [...this.#waiting.keys()];
  }

  /** The first request that holds back later ones. */
  get head(): Request | undefined {
    for (const [head, startBy] of this.#heads) {
      if (!seemsCancelled(head.due === Infinity ? startBy : head.due)) continue;
      head.forget();
      this.remove(head);
    }
    return this.#heads.keys().next().value;
  }

  someHead(test: (request: Request) => unknown): boolean {
    return [...this.#heads.keys()].some(test);
  }

  someStarted(test: (request: Request) => unknown): boolean {
    for (const request of this.#started) if (test(request)) return true;
    return false;
  }

  add(request: Request): void {
    if (this.head && CAN_WAKE && !this.#mayStart(request)) {
      this.#waiting.set(request, this.#turn(request));
    } else {
      this.#promote(request, IN_WORKER ? clock.now() : 0);
      request.start();
    }
  }

  /** Starts `request` without regard to the others: now, or if `isDeferred`, at the next `startTries`. */
  bypass(request: Request, isDeferred: boolean): void {
    this.#started.add(request);
    if (isDeferred && CAN_WAKE) this.#tries.set(request, this.#turn(request));
    else request.start();
  }

  startTries(): void {
    for (const turn of this.#tries.values()) turn.begin();
    this.#tries.clear();
  }

  /**
   * Puts the first waiter with the timing of `head` in its place, and returns it without starting it. Readers and
   * writers keep their order. In a Worker there is none, because timers and sockets end with their HTTP request.
   */
  replace(head: Request): Request | undefined {
    if (IN_WORKER || !head.sharesAttempt) return undefined;
    for (const next of this.#waiting.keys()) {
      if (!next.sharesAttempt || next.isShared !== head.isShared) break;
      if (next.isAborted || !next.hasTimingOf(head)) continue;
      this.#waiting.delete(next);
      this.#heads.delete(head);
      this.#promote(next, 0);
      return next;
    }
    return undefined;
  }

  /** Lets the next request start, although `request` is not over. */
  pass(request: Request): void {
    if (!this.#heads.delete(request)) return;
    this.advance();
    for (const head of this.#heads.keys()) {
      // A writer must not yield to a reader, which its turnstile may hold off.
      const isStandIn = (other: Request) => !other.hasYielded && other.isShared === head.isShared;
      if (head.hasYielded && !this.someHead(isStandIn)) head.start();
    }
    if (this.#heads.size === 0) this.startTries();
  }

  /** Starts the first waiter that no head holds back. */
  advance(): void {
    for (const [next, turn] of this.#waiting) {
      if (!this.#mayStart(next)) continue;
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
    (this.#waiting.get(request) ?? this.#tries.get(request))?.cancelChecks();
    this.#waiting.delete(request);
    this.#tries.delete(request);
    this.#started.delete(request);
    this.pass(request);
  }

  /** Tells the first request at the store that the lock may be free. */
  hint(): void {
    if (IN_WORKER) return;
    for (const request of this.#started) if (!request.hasYielded) return request.hint();
  }

  /** A TTL that is too short for the link must not block requests with another one. */
  #mayStart(request: Request): boolean {
    for (const head of this.#heads.keys()) {
      if (!head.isTimingOut || head.hasTimingOf(request) || head.yieldedBefore(request)) return false;
    }
    return true;
  }

  #promote(request: Request, startBy: Instant): void {
    this.#heads.set(request, startBy);
    this.#started.add(request);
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
