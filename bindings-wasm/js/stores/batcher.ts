// Collects the acquires and releases of one turn of the event loop, for a store that can send many as one.
import { ChurningMap } from "../base/churning.js";
import { StoreError } from "../base/errors.js";
import { type Caller, PendingCall } from "../base/pending-call.js";
import type { Request } from "../base/vocabulary.js";
import { clock } from "../runtime/clock.js";
import { IN_WORKER } from "../runtime/workers.js";
import type { Sendable } from "./backlog.js";
import { BatchCall } from "./batch-call.js";

/** Sends requests of one kind. Where its result has no element, that request was not executed. @internal */
export type SendBatch<Question, Result> = (
  questions: Question[],
  call: Sendable,
) => Promise<readonly (Result | undefined)[]>;

interface BatcherOptions {
  /** The most requests in a batch. */
  capacity: number;
  /** Whether the store executes requests in the order in which they are sent. */
  keepsOrder: boolean;
}

interface Member<Question, Result> {
  readonly question: Question;
  readonly call: Sendable;
  readonly finish: (result?: Result) => void;
  readonly fail: (error: unknown) => void;
}

/**
 * If a batch is not sent after this long, its requests fail, and their drivers repeat them. Sent alone, they would pass
 * for new ones, which an overloaded store serves first although their callers are about to give up. In µs.
 */
const LONG_WAIT = 100_000;

/**
 * The function as it was at load time, which a test's fake timers do not stop. In a Worker, each HTTP request must do its
 * own I/O, and nothing tells which of them a call belongs to. A page has no `setImmediate`. So neither has batches.
 */
const atEndOfTurn = IN_WORKER || !globalThis.process?.versions?.node ? undefined : globalThis.setImmediate;

/**
 * A request that finds no other in progress is sent at once. The others wait for the end of the turn, and not for a
 * reply. Acquires and releases have separate batches, so that a lock is free between two of its holders.
 * @internal
 */
export class Batcher<Question extends { request: Request }, Result extends object> {
  readonly #capacity: number;
  readonly #keepsOrder: boolean;
  readonly #send: SendBatch<Question, Result>;
  readonly #acquires: Member<Question, Result>[] = [];
  readonly #releases: Member<Question, Result>[] = [];
  /** The collected acquires that have not ended, by their driver. */
  readonly #acquiring = new ChurningMap<Caller, Promise<unknown>>();
  /** The release that a driver has sent behind such an acquire. */
  readonly #early = new WeakMap<Caller, Request>();
  #inProgress = 0;
  #isDue = false;

  constructor({ capacity, keepsOrder }: BatcherOptions, send: SendBatch<Question, Result>) {
    this.#capacity = capacity;
    this.#keepsOrder = keepsOrder;
    this.#send = send;
  }

  /** `finish` gets the request's part of a batch's result. Without one, it must send the request alone. */
  run<T>(question: Question, call: Sendable, finish: (result?: Result) => T | Promise<T>): Promise<T> {
    const { kind } = question.request;
    const isAcquire = kind === "acquire";
    // Only a driver stops waiting by itself, if a batch outlasts its call.
    const driver = PendingCall.callerOf(call);
    if (!atEndOfTurn || !driver || !(isAcquire || kind === "release")) return Promise.resolve(finish());

    // A release must not overtake its acquire, which may be sent late, on another connection, or once more alone.
    const earlier = this.#acquiring.get(driver);
    if (earlier && !isAcquire && this.#keepsOrder) {
      // It does not wait for the reply, because the store may be closed before that.
      this.#early.set(driver, question.request);
      this.#flush();
      return Promise.resolve(finish());
    }
    if (earlier && !isAcquire) {
      const retry = () => this.run(question, call, finish);
      return earlier.then(retry, retry);
    }

    const isAlone = this.#inProgress === 0;
    const running = isAlone ? Promise.resolve(finish()) : this.#collect(question, call, finish);
    // A driver repeats an acquire that has timed out, although its batch may go on.
    const attempts = earlier ? Promise.allSettled([earlier, running]) : running;
    if (isAcquire && !isAlone) this.#acquiring.set(driver, attempts);

    this.#inProgress++;
    const ended = () => {
      this.#inProgress--;
      if (this.#acquiring.get(driver) === attempts) this.#acquiring.delete(driver);
      // Under fake timers, the turn may never end.
      const isOnlyCollected = this.#inProgress === this.#acquires.length + this.#releases.length;
      if (isOnlyCollected) this.#flush();
    };
    attempts.then(ended, ended);
    return running;
  }

  /** Releases go first, because a try that follows one expects the lock to be free. */
  #flush(): void {
    for (const collected of [this.#releases, this.#acquires]) {
      const members = collected.splice(0);
      if (members.length > 1) void this.#sendBatch(members);
      else members[0]?.finish();
    }
  }

  #collect<T>(question: Question, call: Sendable, finish: (result?: Result) => T | Promise<T>): Promise<T> {
    return new Promise((resolve, fail) => {
      const members = question.request.kind === "acquire" ? this.#acquires : this.#releases;
      members.push({ question, call, finish: (result) => resolve(finish(result)), fail });
      if (members.length === this.#capacity) return this.#flush();
      if (this.#isDue) return;

      this.#isDue = true;
      atEndOfTurn!(() => {
        this.#isDue = false;
        this.#flush();
      });
    });
  }

  /** A result reaches even a member that has timed out, so that its driver releases a late grant. */
  async #sendBatch(members: Member<Question, Result>[]): Promise<void> {
    const questions = members.map(({ question }) => question);
    const batch = new BatchCall(
      members.map(({ call }) => call),
      questions[0]!.request,
    );
    const began = clock.now();
    let results: readonly (Result | undefined)[] = [];
    let failure: unknown;
    try {
      results = await this.#send(questions, batch);
    } catch (error) {
      failure = error;
    }
    batch.end();

    // A single request may have caused a refusal or a withdrawal, so the others are then sent alone.
    const kind = failure instanceof StoreError ? failure.failure.kind : "unknown";
    const mayGoAlone = !failure || kind === "refused" || (kind === "notSent" && clock.now() - began < LONG_WAIT);
    members.forEach(({ question, call, finish, fail }, index) => {
      const result = results[index];
      if (result) finish(result);
      else if (!mayGoAlone || batch.aborted.has(call)) fail(failure ?? call.signal.reason);
      else if (this.#wasReleased(question.request, call)) fail(cancelledError());
      else finish();
    });
  }

  #wasReleased(request: Request, call: Sendable): boolean {
    const release = this.#early.get(PendingCall.callerOf(call)!);
    return request.kind === "acquire" && release?.nonce === request.nonce;
  }
}

function cancelledError(): StoreError {
  return new StoreError({ kind: "notSent" }, "the acquire was cancelled");
}
