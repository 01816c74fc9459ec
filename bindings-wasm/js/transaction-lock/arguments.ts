// Checks the key and the options of `lockTransaction`. The dialect checks the ranges.
import { checkHook, toLockOptions, toName } from "../lease/arguments.js";
import { printable } from "../base/errors.js";
import type { RequestEnd } from "../base/options.js";
import type { TransactionLockRequest } from "../generated/types.js";

/**
 * A name, which is the same lock as on `postgres+advisory://`, or one of PostgreSQL's own keys: a signed 64-bit integer,
 * or a pair of signed 32-bit ones. `7` and `"7"` are different locks.
 */
export type TransactionKey = string | number | bigint | readonly [number | bigint, number | bigint];

/** By default, `lockTransaction` takes the lock exclusively, and waits without limit. */
export interface TransactionLockOptions {
  /**
   * `"shared"` lets in other shared holders, but no exclusive holder and no fenced transaction. Two shared holders that
   * both go on to ask for the exclusive lock deadlock.
   */
  mode?: "exclusive" | "shared" | undefined;
  /** Rejects with `LeaseDeniedError` if the lock is still held after this many milliseconds. */
  timeout?: number | undefined;
  /** Does not wait for another holder: the call rejects with `LeaseDeniedError` if the lock is held. */
  ifAvailable?: boolean | undefined;
  /**
   * Cancels the wait. The call rejects when its current statement has ended: within the server's `deadlock_timeout` and
   * 3 s. It has no effect once the lock is granted.
   */
  signal?: AbortSignal | undefined;
  /** Called once, when the call ends. What it throws goes to `console.error`. */
  onRequestEnd?: ((end: RequestEnd) => void) | undefined;
  /** Receives the warning about a wait of 30 s, which names the backend that holds the lock. Default: `console.warn`. */
  onWarning?: ((message: string) => void) | undefined;
}

/** @internal */
export function toRequest(key: unknown, options: TransactionLockOptions): Omit<TransactionLockRequest, "hasStatus"> {
  if (typeof options !== "object") throw new TypeError("lockTransaction() takes options, and no callback");

  const { mode, timeout, ifAvailable, signal, onRequestEnd, onWarning, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown) {
    const known = "mode, timeout, ifAvailable, signal, onRequestEnd or onWarning";
    throw new TypeError(`lockTransaction() has no option "${printable(unknown)}": use ${known}`);
  }
  toLockOptions({ mode, signal, onRequestEnd });
  checkHook("onWarning", onWarning);
  if (timeout !== undefined && !(typeof timeout === "number" && timeout >= 0)) {
    throw new RangeError("timeout must be a number of milliseconds, 0 or more");
  }
  if (ifAvailable && timeout) throw new TypeError("ifAvailable does not wait, so it cannot have a timeout");

  const limit = ifAvailable ? 0 : timeout;
  const manner = {
    isShared: mode === "shared",
    timeout: limit && Math.ceil(limit * 1_000),
    isCancellable: Boolean(signal),
  };
  if (typeof key === "string") return { name: toName(key), numbers: [], ...manner };

  if (Array.isArray(key) && key.length !== 2) {
    throw new TypeError(`a lock's key must be a pair of integers, but its length is ${key.length}`);
  }

  const numbers = Array.isArray(key) ? Array.from(key) : [key];
  return { numbers: numbers.map(toDecimal), ...manner };
}

function toDecimal(number: unknown): string {
  if (typeof number === "bigint" || Number.isSafeInteger(number)) return `${number}`;
  if (Number.isInteger(number)) throw new RangeError("a number beyond 2^53 may have been rounded: pass a BigInt");
  throw new TypeError("a lock's key must be a string, an integer or a pair of integers");
}
