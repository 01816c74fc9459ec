import { Driver } from "./driver.js";
import { LeaseDeniedError, LeaseLostError } from "./errors.js";
import { HeldLease, type TokenWentBack } from "./held-lease.js";
import type { Store } from "./store.js";
import type { Token } from "./vocabulary.js";

/** The timing of a lease, in milliseconds. */
export interface LeaseOptions {
  /**
   * The lease's TTL. It is renewed automatically; a crashed holder is replaced after about this long. Default: 30 s.
   */
  ttl?: number | undefined;
  /**
   * How long before it expires a lease that cannot be renewed aborts its signal. Default: a tenth of `ttl`, limited to
   * between 100 ms and 5 s.
   */
  grace?: number | undefined;
}

/** Options for one lock request. */
export interface LockOptions extends LeaseOptions {
  /** Cancels the wait. It has no effect once the lease is held. */
  signal?: AbortSignal | undefined;
  /** Does not wait for another holder: the lease is `null` if the lock is held. */
  ifAvailable?: boolean | undefined;
  /** Only exclusive locks are supported. */
  mode?: "exclusive" | undefined;
  /** Stealing a lock is not supported. */
  steal?: false | undefined;
  /** In place of the manager's own. @internal */
  store?: Store;
}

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
}

/** In bytes: what every store takes. */
const LONGEST_NAME = 1_024;

/** Of how many locks the highest token is remembered, to notice a store that lost its memory. */
const MOST_REMEMBERED = 1_000;

/** Acquires distributed locks, with an interface modelled on the Web Locks API. */
export class LockManager {
  readonly #held = new Set<LockInfo>();
  readonly #pending = new Set<LockInfo>();
  readonly #seen = new Map<string, Token>();

  constructor(
    private readonly store: Store,
    private readonly options: LeaseOptions = {},
  ) {
    // A URL in its place would show its password whenever the manager is logged.
    if (typeof store === "string" || store instanceof URL) {
      throw new TypeError("a LockManager takes a store, such as redis(url), and not a URL");
    }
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
    const [options, callback] = rest.length === 1 ? [{}, rest[0]] : rest;
    if (typeof callback !== "function") throw new TypeError("a request needs a function to run under the lease");
    const lease = await this.acquire(name, options);
    if (!lease) return callback(null);
    try {
      const result = await Promise.race([callback(lease), lease.lost()]);
      lease.settle();
      return result;
    } finally {
      await lease.release();
    }
  }

  /** Acquires the lock and holds it until it is released: `await using lease = await locks.acquire(name)`. */
  acquire(name: string, options: IfAvailable): Promise<HeldLease | null>;
  acquire(name: string, options?: Waiting): Promise<HeldLease>;
  acquire(name: string, options?: LockOptions): Promise<HeldLease | null>;
  async acquire(name: string, options: LockOptions = {}): Promise<HeldLease | null> {
    refuseWhatNobodyCanGive(options);
    const { length } = new TextEncoder().encode(name);
    if (length > LONGEST_NAME) throw new RangeError(`a name has at most ${LONGEST_NAME} bytes, not ${length}`);
    options.signal?.throwIfAborted();
    const info: LockInfo = { name, mode: "exclusive" };
    this.#pending.add(info);
    try {
      return await this.#take(info, options);
    } finally {
      this.#pending.delete(info);
    }
  }

  /** Lists the locks that this manager holds and waits for. Other clients' locks are not included. */
  async query(): Promise<LockManagerSnapshot> {
    return { held: [...this.#held], pending: [...this.#pending] };
  }

  #take(info: LockInfo, options: LockOptions): Promise<HeldLease | null> {
    const { signal, ifAvailable = false, store = this.store } = options;
    const { ttl = this.options.ttl, grace = this.options.grace } = options;
    const { name } = info;
    const config = { term: micros(ttl), grace: micros(grace) };
    return new Promise((resolve, reject) => {
      let lease: HeldLease | undefined;
      let forgotten: TokenWentBack | undefined;
      const driver = new Driver(store, name, config, this.#seen.get(name), (event) => {
        if (event.kind === "acquired") {
          signal?.removeEventListener("abort", cancel);
          this.#held.add(info);
          this.#remember(name, event.token);
          lease = new HeldLease(name, event.token, driver, forgotten);
          resolve(lease);
        } else if (event.kind === "denied") {
          signal?.removeEventListener("abort", cancel);
          if (signal?.aborted) reject(signal.reason);
          else if (event.reason.kind === "busy") resolve(null);
          else reject(new LeaseDeniedError(name, event.reason.kind, { cause: driver.trouble }));
        } else if (event.kind === "tokenWentBack") {
          forgotten = { seen: event.seen, got: event.got };
        } else {
          if (event.kind === "lost" || event.kind === "released") this.#held.delete(info);
          if (lease) lease.hear(event);
          else if (event.kind === "lost") reject(new LeaseLostError(name, event.reason, { cause: driver.trouble }));
        }
      });
      const cancel = () => driver.handle({ kind: "cancel" });
      signal?.addEventListener("abort", cancel);
      driver.handle({ kind: "acquire", entropy: random(), wait: { kind: ifAvailable ? "once" : "forever" } });
    });
  }

  #remember(name: string, token: Token): void {
    const highest = this.#seen.get(name);
    this.#seen.delete(name);
    this.#seen.set(name, highest !== undefined && highest > token ? highest : token);
    if (this.#seen.size > MOST_REMEMBERED) {
      const [oldest] = this.#seen.keys();
      this.#seen.delete(oldest!);
    }
  }
}

/** For who comes from JavaScript, or from the Web Locks API. */
function refuseWhatNobodyCanGive(options: LockOptions): void {
  const { mode = "exclusive", steal = false }: { mode?: string; steal?: boolean } = options as object;
  const wish = mode !== "exclusive" ? `mode: "${mode}"` : steal ? "steal" : undefined;
  if (!wish) return;
  const why = steal
    ? "a holder on another machine cannot be stopped at once. It is replaced when its ttl has passed"
    : "a lease has one holder at a time. Give each reader a lock of its own, or let readers take none";
  throw new DOMException(`Tenure has no ${wish}: ${why}`, "NotSupportedError");
}

/** @internal */
export function micros(milliseconds: number | undefined): number | undefined {
  return milliseconds === undefined ? undefined : milliseconds * 1_000;
}

/** 128 bits that no other call was ever given. */
function random(): bigint {
  const words = crypto.getRandomValues(new BigUint64Array(2));
  return (words[0]! << 64n) | words[1]!;
}
