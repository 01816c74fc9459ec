/// <reference lib="esnext.disposable" preserve="true" />
import { instanceTag } from "../base/instance-tag.js";
import { whenAborted } from "../base/abort.js";
import { toLeaseOptions, toLockName, toStore, toTiming, toValue } from "../lease/arguments.js";
import { loadDeferredModules } from "./deferred-modules.js";
import { askDirectly } from "../stores/direct-request.js";
import { Driver } from "../lease/driver.js";
import { electing } from "../wasm/election-protocol.js";
import { ErrorReporter } from "../lease/error-reporter.js";
import { LeaseDeniedError, abortReason, closedError, isPermanent, printable } from "../base/errors.js";
import type { HeldLease } from "../lease/held-lease.js";
import { type Closable, LIFETIME } from "../base/lifetime.js";
import { LockManager } from "../manager/lock-manager.js";
import type { LeaseOptions, ManagerOptions } from "../base/options.js";
import { quorumLeaders } from "./quorum-leaders.js";
import { refuseGenerator, runUnder } from "../manager/run-under.js";
import type { Leaders, Store } from "../base/store.js";
import { type Warn, warner } from "../stores/self-check.js";
import type { Token } from "../base/vocabulary.js";

/** The current leader, as observers see it. */
export interface Leader {
  /** The leader's fencing token. Send it with every request to the leader, so that a change of leader is detected. */
  token: Token;
  /** The value that the leader published. */
  value: string;
}

/** The leader's lease, which can also publish a value. */
export type Leadership = HeldLease & {
  /** Publishes a new value of at most 4,096 bytes. */
  proclaim(value: string): void;
};

/** Options for one campaign. */
export interface CampaignOptions extends LeaseOptions {
  /** Withdraws the candidate. It has no effect once the candidate is elected. */
  signal?: AbortSignal | undefined;
  /**
   * Resigns this many milliseconds after being elected, and rejects with `TimeLimitError`. The leadership's signal aborts
   * one grace period earlier.
   */
  atMost?: number | undefined;
}

type Callback<T> = (leadership: Leadership) => T | PromiseLike<T>;

/** A leader election. The holder of the lock `name` is the leader and publishes a value, such as its address. */
export class Election implements AsyncDisposable {
  readonly name: string;
  readonly #store: Store;
  readonly #leaders: Leaders;
  readonly #options: ManagerOptions;
  readonly #locks: LockManager;
  readonly #ownsStore: boolean;
  readonly #warn: Warn;

  /** Takes a store or its URL. Throws a `TypeError` if the store cannot hold elections. */
  constructor(store: Store | string | URL, name: string, options?: ManagerOptions) {
    this.#options = toLeaseOptions(options);
    this.#store = toStore(store, this.#options);
    this.#ownsStore = this.#store !== store;
    this.#leaders = leadersOf(this.#store);
    this.name = toLockName(name, this.#store);
    this.#warn = warner(this.#options);
    this.#locks = new LockManager(this.#store, this.#options);
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "Election");
  }

  /**
   * Waits to be elected, publishes `value` (at most 4,096 bytes), runs `callback`, resigns and returns the callback's
   * result. Rejects with `LeaseLostError` as soon as leadership is lost; `leadership.signal` has aborted by then.
   */
  campaign<T>(value: string, callback: Callback<T>): Promise<T>;
  campaign<T>(value: string, options: CampaignOptions, callback: Callback<T>): Promise<T>;
  async campaign<T>(value: string, ...rest: [Callback<T>] | [CampaignOptions, Callback<T>]): Promise<T> {
    const [options, callback] = rest.length === 1 ? [{}, rest[0]] : rest;
    value = this.#locks.checked(this.name, options, () => {
      if (typeof callback !== "function") throw new TypeError("a campaign needs a function to run as the leader");
      refuseGenerator(callback);
      return toValue(value);
    });
    const loading = loadDeferredModules();
    if (loading) await loading;

    const protocol = electing(this.#store, this.#leaders, () => value);
    const lease = await this.#locks.acquireWith(protocol, this.name, options);
    if (!lease) throw new LeaseDeniedError(this.name, "busy");
    const proclaim = (next: string) => {
      value = toValue(next);
      lease.announce();
    };
    return runUnder(Object.assign(lease, { proclaim }), options?.signal, callback);
  }

  /** Reads the current leader once. Resolves to `null` if there is none. */
  leader(): Promise<Leader | null>;
  async leader(options?: object): Promise<Leader | null> {
    this.#warnOfIgnored(options, "leader(), which takes none");
    const loading = loadDeferredModules();
    if (loading) await loading;

    if (this.#locks[LIFETIME].isClosed) throw closedError(this.name);
    const sight = await askDirectly((signal) => this.#leaders.look(this.name, signal));
    return sight ? { token: sight.leader.token, value: sight.value } : null;
  }

  /**
   * Yields each new leader and each new value, and `null` when a leader is gone. It ends only by throwing: the reason
   * of `signal`, a `StoreError` if the store refuses permanently, or `LeaseDeniedError` after `close`.
   */
  async *leaders(options: { signal?: AbortSignal | undefined } = {}): AsyncGenerator<Leader | null, never, void> {
    const { signal, ...ignored } = options;
    this.#warnOfIgnored(ignored, "leaders(), which takes only `signal`");
    const loading = loadDeferredModules();
    if (loading) await loading;

    const lifetime = this.#locks[LIFETIME];
    if (lifetime.isClosed) throw closedError(this.name);
    const changes: (Leader | null)[] = [];
    let wake = () => {};
    let value = "";
    let broken = false;
    let failure: unknown;
    const errors = new ErrorReporter();
    const protocol = electing(this.#store, this.#leaders, () => "");
    const driver: Driver = new Driver(protocol, this.name, toTiming({}, this.#options), {
      event(event) {
        if (event.kind === "leaderChanged") changes.push(event.leader ? { token: event.leader.token, value } : null);
        if (event.kind === "lost") [broken, failure] = [true, driver.lastError];
        wake();
      },
      replied(reply) {
        errors.succeeded();
        if (reply.kind === "seen") value = reply.sight?.value ?? "";
      },
      failed: (error, { kind }) => {
        if (isPermanent(error)) [broken, failure] = [true, error];
        errors.failed(error, { lock: this.name, request: kind }, this.#options.onError, !broken);
        wake();
      },
    });
    const unlisten = whenAborted(signal, () => wake());
    const member = { close: () => (driver.abandon(), wake()) };
    try {
      lifetime.add(member);
      driver.handle({ kind: "observe" });
      for (;;) {
        if (signal?.aborted) throw abortReason(signal, driver.lastError);
        if (lifetime.isClosed) throw closedError(this.name);
        if (broken) throw failure;
        const next = changes.shift();
        if (next !== undefined) yield next;
        else await new Promise<void>((resolve) => (wake = resolve));
      }
    } finally {
      driver.stop();
      lifetime.delete(member);
      unlisten();
    }
  }

  /** Ends this election's campaigns and observers, as `LockManager.close` does. A leader does not resign. */
  async close(): Promise<void> {
    await this.#locks.close();
    if (this.#ownsStore) await (this.#store as Store & Closable).close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #warnOfIgnored(options: object | undefined, call: string): void {
    for (const [name, value] of Object.entries(options ?? {})) {
      if (value !== undefined) this.#warn(`the option \`${printable(name)}\` has no effect on ${call}`);
    }
  }
}

function leadersOf({ leaders, quorum }: Store): Leaders {
  if (quorum?.leaders) return quorumLeaders(Array.from({ length: quorum.size }, (_, node) => quorum.leaders!(node)));
  if (leaders) return leaders;
  throw new TypeError("this store cannot publish a leader's value: hold the election in one of the built-in stores");
}
