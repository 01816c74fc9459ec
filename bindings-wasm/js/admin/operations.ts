// Who holds a lock, which locks are held, and freeing one. This is for people and monitoring.
import { derivedName } from "../wasm/access.js";
import { toLockName, toName } from "../lease/arguments.js";
import { isPermanent } from "../base/errors.js";
import { lifetimeOf } from "../base/lifetime.js";
import { type Permits, type Store, holdersOf, permitsOf } from "../base/store.js";
import { permanent } from "../stores/failures.js";
import type { Database } from "../stores/postgres/database.js";
import type { RedisServer } from "../stores/redis/server.js";
import { type StoreOptions, warner } from "../stores/self-check.js";
import type { Token } from "../base/vocabulary.js";
import { type JobAttempt, decodeAttempt } from "./attempt.js";
import type { Backend } from "./backend.js";
import type { LockStatus } from "./holder.js";
import { recording } from "./identify.js";
import { postgresBackend } from "./postgres.js";
import { redisBackend } from "./redis.js";

/** Each request to the store also has a timeout of its own, and is not retried. */
export interface AdminOptions {
  signal?: AbortSignal | undefined;
}

/** `onWarning` hears of records that could not be written. */
export interface IdentifyOptions extends StoreOptions {
  /** A text for operators. Its first 255 bytes are kept. */
  label?: string | undefined;
}

/**
 * Returns a copy of `store` whose holders record their host, process ID, start time and `label` for `status` at
 * their grant, and not only at their first renewal. That takes up to four more requests. A grant waits at most 500 ms
 * for its record, and a failure is only a warning.
 */
export function identify<Given extends Store>(store: Given, options: IdentifyOptions = {}): Given {
  const { label } = options;
  if (label !== undefined && typeof label !== "string") throw new TypeError("label must be a string");
  const [backend, warn, sharing] = [backendOf(store, undefined), warner(options), store.sharing!];
  const recorded = <Part extends Store>(part: Part) => ({ ...part, ...recording(part, backend, label, warn) });
  const [copy, plain] = [recorded(store), permitsOf(store)];
  const permits: Permits | undefined = plain && {
    beside: copy.ask,
    open(...permit) {
      const opened = plain.open(...permit);
      return opened && recorded(opened);
    },
  };
  // Its leases have a record from the start, and need no second one.
  const given = holdersOf(store);
  const holders = given && { ...given, beside: copy.ask, record: undefined, identity: { label } };
  return { ...copy, holders, sharing: { ...sharing, readers: recorded(sharing.readers), permits } };
}

/** Returns who holds a lock. Never base a decision to write on it. */
export async function status(store: Store, name: string, options?: AdminOptions): Promise<LockStatus> {
  const backend = backendOf(store, options?.signal);
  const found = await backend.status(toLockName(name, store));
  if (found.held && !found.shared) return found;
  const turnstile = await backend.status(derivedName(found.name, { kind: "turnstile" })).catch((error: unknown) => {
    // The store accepts no such name, or the caller may read only the lock itself.
    if (!isPermanent(error)) throw error;
  });
  const writer = turnstile?.holders[0];
  if (!writer) return found;
  delete writer.token;
  return { ...found, waitingWriter: writer };
}

/** Returns the last run of the scheduled job `name` that was due, if one is recorded. */
export async function lastAttempt(store: Store, name: string, options?: AdminOptions): Promise<JobAttempt | undefined> {
  const backend = backendOf(store, options?.signal);
  const lock = toLockName(name, store);
  const stored = await backend.attempt(lock);
  const attempt = decodeAttempt(stored);
  if (attempt?.state !== "running") return attempt;

  const { holders } = await backend.status(lock);
  if (holders.some(({ token }) => token === attempt.token)) return attempt;

  // The run may have ended, and another begun, since the first read.
  const latest = await backend.attempt(lock);
  return latest === stored ? { ...attempt, state: "interrupted" } : decodeAttempt(latest);
}

/**
 * Yields the held locks whose names start with `prefix`, in no particular order. A lock may appear twice. A Redis
 * Cluster needs your own cluster client.
 */
export function list(store: Store, prefix = "", options?: AdminOptions): AsyncIterable<LockStatus> {
  return backendOf(store, options?.signal).list(toName(prefix));
}

/**
 * Frees the grant with this token, and resolves to whether there was one. Its holder relies on the lease until its next
 * renewal fails, so two holders can overlap. Take the token from `status` of the same name: a permit is the lock
 * `NAME~slot~K`.
 */
export async function breakLock(store: Store, name: string, token: Token, options?: AdminOptions): Promise<boolean> {
  if (typeof token !== "bigint") throw new TypeError("the token must be a bigint, as status() gives it");
  if (token < 1n || token >= 2n ** 63n) throw new RangeError("a token is from 1 to 2^63 - 1");
  return backendOf(store, options?.signal).breakLock(toLockName(name, store), token);
}

function backendOf(store: Store, signal: AbortSignal | undefined): Backend {
  if (lifetimeOf(store)?.isClosed) throw permanent("other", "the store was closed");
  const { redis, postgres } = store?.backend ?? {};
  if (redis) return redisBackend(redis as RedisServer, signal);
  if (postgres) return postgresBackend(postgres as Database, signal);
  throw new TypeError("tenure/admin takes a store from redis() or postgres(); for others, use the command `tenure`");
}
