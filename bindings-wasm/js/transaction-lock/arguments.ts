// Checks the key and the options of `lockTransaction`. The dialect checks the ranges.
import { toLockOptions, toName } from "../lease/arguments.js";
import { printable } from "../base/errors.js";
import type { TransactionLockRequest } from "../generated/types.js";

/**
 * A name, which is the same lock as on `postgres+advisory://`, or one of PostgreSQL's own keys: a signed 64-bit integer,
 * or a pair of signed 32-bit ones. `7` and `"7"` are different locks.
 */
export type TransactionKey = string | number | bigint | readonly [number | bigint, number | bigint];

/** How long `lockTransaction` waits. The default is no limit. */
export interface TransactionLockOptions {
  /** Rejects with `LeaseDeniedError` if the lock is still held after this many milliseconds. */
  timeout?: number | undefined;
  /** Does not wait for another holder: the call rejects with `LeaseDeniedError` if the lock is held. */
  ifAvailable?: boolean | undefined;
  /**
   * Cancels the wait. The call rejects when its current statement has ended: within the server's `deadlock_timeout` and
   * 3 s. It has no effect once the lock is granted.
   */
  signal?: AbortSignal | undefined;
}

/** @internal */
export function toRequest(key: unknown, options: TransactionLockOptions): Omit<TransactionLockRequest, "hasStatus"> {
  if (typeof options !== "object") throw new TypeError("lockTransaction() takes options, and no callback");

  const { timeout, ifAvailable, signal, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown) {
    throw new TypeError(`lockTransaction() has no option "${printable(unknown)}": use timeout, ifAvailable or signal`);
  }
  toLockOptions({ signal });
  if (timeout !== undefined && !(typeof timeout === "number" && timeout >= 0)) {
    throw new RangeError("timeout must be a number of milliseconds, 0 or more");
  }
  if (ifAvailable && timeout) throw new TypeError("ifAvailable does not wait, so it cannot have a timeout");

  const limit = ifAvailable ? 0 : timeout;
  const wait = { timeout: limit && Math.ceil(limit * 1_000), isCancellable: Boolean(signal) };
  if (typeof key === "string") return { name: toName(key), numbers: [], ...wait };

  if (Array.isArray(key) && key.length !== 2) {
    throw new TypeError(`a lock's key must be a pair of integers, but its length is ${key.length}`);
  }

  const numbers = Array.isArray(key) ? Array.from(key) : [key];
  return { numbers: numbers.map(toDecimal), ...wait };
}

function toDecimal(number: unknown): string {
  if (typeof number === "bigint" || Number.isSafeInteger(number)) return `${number}`;
  if (Number.isInteger(number)) throw new RangeError("a number beyond 2^53 may have been rounded: pass a BigInt");
  throw new TypeError("a lock's key must be a string, an integer or a pair of integers");
}
