import { toLeaseOptions, toLockOptions, toName, toStore } from "./arguments.js";
import { entropy } from "./entropy.js";
import { ErrorReporter } from "./error-reporter.js";
import type { HeldLease } from "./held-lease.js";
import { LockRequest, type Shared } from "./lock-request.js";
import type { LockOptions, ManagerOptions } from "./options.js";
import { type Protocol, locking } from "./protocol.js";
import type { Store } from "./store.js";
import { TokenHistory } from "./token-history.js";

type IfAvailable = LockOptions & { ifAvailable: true };
type Waiting = LockOptions & { ifAvailable?: false | undefined };
type Callback<Lease, T> = (lease: Lease) => T | PromiseLike<T>;

/** The locks that one manager holds and waits for. */
export interface LockManagerSnapshot {
  held: LockInfo[];
  pending: LockInfo[];
}

/** One entry of a `LockManagerSnapshot`. */
export interface LockInfo {
  name: string;
  mode: "exclusive";
  /** Identifies the manager. It is always set, but not enumerable. */
  readonly clientId?: string;
}

/** Acquires distributed locks, with an interface modelled on the Web Locks API. */
export class LockManager {
  readonly #protocol: Protocol;
  readonly #shared: Shared;
  #clientId: string | undefined;

  /** Takes a store or its URL, such as `redis://host:6379`. Throws a `TypeError` for anything else. */
  constructor(store: Store | string | URL, options?: ManagerOptions) {
    const defaults = toLeaseOptions(options);
    this.#protocol = locking(toStore(store, defaults));
    this.#shared = {
      defaults,
      requests: new Set(),
      queues: new Map(),
      tokens: new TokenHistory(),
      errors: new ErrorReporter(),
    };
  }

  /**
   * Acquires the lock, runs `callback`, releases the lock and returns the callback's result. Rejects with
   * `LeaseLostError` as soon as the lease is lost; `lease.signal` has aborted by then.
   */
  request<T>(name: string, callback: Callback<HeldLease, T>): Promise<T>;
  request<T>(name: string, options: IfAvailable, callback: Callback<HeldLease | null, T>): Promise<T>;
  request<T>(name: string, options: Waiting, callback: Callback<HeldLease, T>): Promise<T>;
  request<T>(name: string, options: LockOptions, callback: Callback<HeldLease | null, T>): Promise<T>;
  async request<T>(name: string, ...rest: [Callback<any, T>] | [LockOptions, Callback<any, T>]): Promise<T> {
    const [options, callback] = rest.length === 1 ? [undefined, rest[0]] : rest;
    if (typeof callback !== "function") throw new TypeError("a request needs a function to run under the lease");
    return runUnder(await this.acquire(name, options), options?.signal, callback);
  }

  /**
   * Acquires the lock and holds it until it is released: `await using lease = await locks.acquire(name)`. Leaving the
   * block does not throw after a loss, so end it with `lease.check()`.
   */
  acquire(name: string, options: IfAvailable): Promise<HeldLease | null>;
  acquire(name: string, options?: Waiting): Promise<HeldLease>;
  acquire(name: string, options?: LockOptions): Promise<HeldLease | null>;
  acquire(name: string, options?: LockOptions): Promise<HeldLease | null> {
    return this.acquireWith(this.#protocol, name, options);
  }

  /** Lists the locks that this manager holds and waits for. Other clients' locks are not included. */
  async query(): Promise<LockManagerSnapshot> {
    const clientId = { value: (this.#clientId ??= entropy().toString(16).padStart(32, "0")) };
    const snapshot: LockManagerSnapshot = { held: [], pending: [] };
    for (const { name, isHeld } of this.#shared.requests) {
      const info = Object.defineProperty<LockInfo>({ name, mode: "exclusive" }, "clientId", clientId);
      (isHeld ? snapshot.held : snapshot.pending).push(info);
    }
    return snapshot;
  }

  /** @internal */
  acquireWith(protocol: Protocol, name: string, given: LockOptions | undefined): Promise<HeldLease | null> {
    return new Promise((resolve, reject) => {
      const [lock, options] = [toName(name), toLockOptions(given)];
      if (options.signal?.aborted) throw options.signal.reason;
      new LockRequest(this.#shared, protocol, lock, options, resolve, reject).enter();
    });
  }
}

/** Runs `callback` under `lease` and releases it, unless `signal` has aborted since the grant. @internal */
export async function runUnder<Lease extends HeldLease | null, T>(
  lease: Lease,
  signal: AbortSignal | undefined,
  callback: Callback<Lease, T>,
): Promise<T> {
  if (!lease) return callback(lease);
  try {
    if (signal?.aborted) throw signal.reason;
    const returned = callback(lease);
    const result = await (Object(returned) === returned ? Promise.race([returned, lease.lost()]) : returned);
    lease.throwIfLost();
    return result;
  } finally {
    await lease.release();
  }
}
