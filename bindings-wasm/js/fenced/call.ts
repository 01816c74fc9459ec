// One call of `fenced`: waits for the earlier calls, and makes attempts until the block has run.
import { Alarm } from "../runtime/alarm.js";
import { clock } from "../runtime/clock.js";
import type { FenceOffer, FencedProgress, Stage } from "../generated/types.js";
import type { Micros } from "../base/vocabulary.js";
import type { Block, Settings } from "./arguments.js";
import { Attempt, type AttemptOwner, type Continuation, type Thrown } from "./attempt.js";
import type { Caller } from "./caller.js";
import type { Client } from "./clients.js";
import { type OpenBlock, runInside } from "./enclosing.js";
import { FenceTimeoutError, NESTED, about } from "./errors.js";
import { type Observer, fencedHook } from "./observer.js";
import { refuseCachedReads } from "./orm-caches.js";
import { FencedQueue, type Place } from "./queue.js";

const NO_CONNECTION =
  "timed out waiting for a connection inside another fenced transaction of this lock, which may have the last " +
  "one; they cannot be nested on one database";

/** How long the dialect lets one statement wait for a fence's row, and for the name's advisory lock. */
const ROW_SLICE: Micros = 1_000_000;
const MAX_ADVISORY_SLICE: Micros = 16_000_000;

/** @internal */
export class Call {
  readonly #caller: Caller;
  readonly #claims: FenceOffer[];
  readonly #client: Client;
  readonly #idleTimeout: Micros | undefined;
  /** The blocks that this call is inside, and that have one of its fences. */
  readonly #enclosing: OpenBlock[];
  readonly #queue: FencedQueue;
  readonly #place: Place;
  readonly #observer: Observer | undefined;
  #result: unknown;
  /** An error of the client after which the token may or may not be installed. */
  #installError: Thrown | undefined;
  #hasMetAdvisoryLock = false;
  #hasBlockBegun = false;
  #hasEnded = false;
  #isAbandoned = false;

  /** `outer` are the open blocks in which the call must not be nested, if they have one of its fences. */
  constructor(caller: Caller, { client, timeout, idleTimeout }: Settings, outer: OpenBlock[]) {
    const { claims } = caller;
    caller.check?.();

    this.#caller = caller;
    this.#claims = claims;
    this.#client = client;
    this.#idleTimeout = idleTimeout;
    this.#observer = fencedHook.observerOf?.(claims);

    this.#enclosing = outer.filter((block) => claims.some(({ resource }) => block.fences.has(resource)));
    this.#queue = this.#enclosing.at(-1)?.inner ?? caller.queue;
    this.#place = {
      lock: claims[0]!.resource,
      joinedAt: clock.now(),
      timeout: timeout ?? caller.defaultTimeout,
      check: () => caller.check?.(),
    };
  }

  get hasBlockBegun(): boolean {
    return this.#hasBlockBegun;
  }

  /** The longest that the statement in flight waits for another session. */
  get statementWait(): Micros {
    return ROW_SLICE + (this.#hasMetAdvisoryLock ? MAX_ADVISORY_SLICE : 0);
  }

  /** Whether the outcome of `run` is decided. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  async run(block: Block): Promise<unknown> {
    try {
      if (this.#enclosing.some(({ pool }) => pool === this.#client.pool)) {
        throw new TypeError(about(this.#place.lock, NESTED));
      }

      if (this.#observer) await this.#observer.starting(this.#queue, this.#firstStage());
      return await this.#inTurn(block);
    } finally {
      this.#hasEnded = true;
    }
  }

  /** Keeps a call whose lease has ended before the block from sending further statements. */
  abandon(): void {
    this.#isAbandoned = true;
  }

  async #inTurn(block: Block): Promise<unknown> {
    await this.#queue.enter(this.#place);
    try {
      let next = await this.#attempt({ stage: this.#firstStage() }, block);
      while (next.kind !== "commit") {
        next = await this.#attempt(next.progress, block);
      }
      return this.#result;
    } catch (error) {
      // The check takes a token that is missing after its install for a misuse.
      const hasInstallFailed = error instanceof TypeError && !this.#hasBlockBegun;
      throw hasInstallFailed && this.#installError ? this.#installError.error : error;
    } finally {
      this.#queue.leave(this.#place);
      this.#observer?.ended();
    }
  }

  /** A pool's first call always installs, because that also shows whether its transactions are real. */
  #firstStage(): Stage {
    if (this.#enclosing.length > 0) return { kind: "probe" };
    return { kind: this.#caller.installed?.has(this.#client.pool) ? "work" : "install" };
  }

  async #attempt(progress: FencedProgress, block: Block): Promise<Continuation> {
    this.#place.check();
    this.#hasMetAdvisoryLock = Boolean(progress.advisorySetbacks);

    const question = {
      claims: this.#claims,
      progress,
      newestToken: this.#queue.newestToken,
      remaining: this.#queue.remaining(this.#place),
      idleTimeout: this.#idleTimeout,
      enclosing: this.#enclosing.map(({ transaction }) => transaction),
    };
    const owner: AttemptOwner = {
      beforeStatement: () => {
        if (this.#isAbandoned) this.#place.check();
      },
      runBlock: (transaction, id) => this.#runBlock(block, transaction, id),
      warn: (message) => this.#caller.warn(message),
      doubtInstall: (error) => {
        this.#installError = { error };
      },
    };
    const client = this.#observer?.watch(this.#client, progress.stage) ?? this.#client;
    const attempt = new Attempt(client, question, owner);

    try {
      return await (progress.stage.kind === "probe" ? this.#inTime(attempt.run()) : attempt.run());
    } finally {
      if (this.#hasBlockBegun) this.#caller.transactionEnded?.(attempt.commitState);
    }
  }

  /** Limits a probe, which may be waiting for the enclosing block's connection. It changes nothing if it runs later. */
  #inTime(probe: Promise<Continuation>): Promise<Continuation> {
    return new Promise((resolve, reject) => {
      const review = () => {
        const remaining = this.#queue.remaining(this.#place);
        if (remaining > 0) {
          alarm.set(clock.now() + remaining);
        } else {
          reject(new FenceTimeoutError(about(this.#place.lock, NO_CONNECTION)));
        }
      };

      const alarm = new Alarm(review);
      review();
      void probe.then(resolve, reject).then(() => alarm.clear());
    });
  }

  async #runBlock(block: Block, transaction: unknown, id: number): Promise<void> {
    this.#place.check();
    refuseCachedReads(transaction);
    const { pool, settle = (returned: unknown) => returned } = this.#client;
    this.#caller.installed?.add(pool);

    this.#hasBlockBegun = true;
    this.#caller.blockBegan?.();
    this.#queue.beginBlock();

    const fences = new Set(this.#claims.map(({ resource }) => resource));
    const open = { caller: this.#caller, fences, pool, transaction: id, inner: new FencedQueue() };
    this.#result = await runInside(open, async () => settle(block(transaction), transaction));
  }
}
