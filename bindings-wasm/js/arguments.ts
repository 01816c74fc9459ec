// Checks the arguments of `LockManager` and `Election`. No message repeats a value, which may be a misplaced secret.
import type { Timing } from "./driver.js";
import type { LeaseOptions, LockOptions, ManagerOptions } from "./options.js";
import type { Store } from "./store.js";
import { storeFromUrl } from "./stores/url.js";

/** The longest name that every store takes, in bytes. */
const MAX_NAME = 1_024;

export function toStore(store: unknown, { onWarning }: ManagerOptions): Store {
  if (typeof store === "string" || store instanceof URL) return storeFromUrl(`${store}`, { onWarning });
  if (typeof (store as Partial<Store> | undefined)?.ask === "function") return store as Store;
  throw new TypeError(`expected a store or its URL, but got ${describe(store)}: ${storeAdvice(store)}`);
}

function storeAdvice(store: unknown): string {
  if (Array.isArray(store)) return "for several Redis servers, pass redlock([...])";
  if (typeof store === "function") return "call it, as in redis(url), or wrap your own function with fromFunction()";
  if (store instanceof Promise) return "await it first";
  return "wrap a client or a binding, as in redis(client), postgres(pool) or durableObject(namespace)";
}

/** Converts a name to a string as the Web Locks API does, but refuses what would make different names one lock. */
export function toName(name: unknown): string {
  const text = typeof name === "string" ? name : stringified(name);
  // UTF-8 would turn every unpaired surrogate into U+FFFD.
  if (/\p{Surrogate}/u.test(text)) throw new TypeError("a lock's name must not contain an unpaired surrogate");
  if (text.length * 3 > MAX_NAME) {
    const { length } = new TextEncoder().encode(text);
    if (length > MAX_NAME) throw new RangeError(`a name has at most ${MAX_NAME} bytes, not ${length}`);
  }
  return text;
}

function stringified(name: unknown): string {
  if (typeof name === "number" ? !Number.isNaN(name) : typeof name === "bigint" || typeof name === "boolean") {
    return `${name}`;
  }
  // An object may have a faithful text of its own, like a URL or a database's ID.
  if (typeof name === "object" && name && "toString" in name && !Array.isArray(name) && !(name instanceof Date)) {
    const text = `${name}`;
    if (!/^\[object .*\]$|\ufffd/.test(text)) return text;
  }
  throw new TypeError(`a lock's name must be a string, not ${describe(name)}`);
}

export function toLeaseOptions<Options extends LeaseOptions>(options: Options | null | undefined): Partial<Options> {
  if (options === undefined || options === null) return {};
  if (typeof options !== "object") throw new TypeError(`the options must be an object, not ${describe(options)}`);
  checkMilliseconds("ttl", options.ttl);
  checkMilliseconds("grace", options.grace);
  if (options.onError && typeof options.onError !== "function") {
    throw new TypeError(`onError must be a function, not ${describe(options.onError)}`);
  }
  return options;
}

export function toLockOptions(given: LockOptions | null | undefined): LockOptions {
  const options = toLeaseOptions(given);
  const { signal, mode = "exclusive", steal } = options as { signal?: AbortSignal; mode?: unknown; steal?: unknown };
  // Signals of other realms and of polyfills are not instances of `AbortSignal`.
  if (
    signal !== undefined &&
    signal !== null &&
    (typeof signal.addEventListener !== "function" || !("aborted" in signal))
  ) {
    throw new TypeError(`signal must be an AbortSignal, not ${describe(signal)}`);
  }
  if (mode !== "exclusive" && mode !== "shared") throw new TypeError('mode must be "exclusive" or "shared"');
  if (steal) {
    const why = "a holder on another machine cannot be stopped at once. It is replaced when its ttl has passed";
    throw new DOMException(`Tenure has no steal: ${why}`, "NotSupportedError");
  }
  if (mode === "shared") {
    const why = "a lease has one holder at a time. Give each reader a lock of its own, or let readers take none";
    throw new DOMException(`Tenure has no mode: "shared": ${why}`, "NotSupportedError");
  }
  return options;
}

/** A numeric string is accepted, since a setting often comes from the environment. */
function checkMilliseconds(option: string, value: unknown): void {
  if (value === undefined || value === null) return;
  if (typeof value !== "number" && (typeof value !== "string" || Number.isNaN(Number(value)))) {
    throw new TypeError(`${option} must be a number of milliseconds, not ${describe(value)}`);
  }
  if (!(Number(value) >= 0 && Number(value) < Infinity)) {
    throw new RangeError(`${option} must be a finite number of milliseconds from 0, not ${Number(value)}`);
  }
}

/** Returns the timing that `options` and their `defaults` ask for. */
export function toTiming(options: LeaseOptions, defaults: LeaseOptions): Timing {
  const { ttl = defaults.ttl, grace = defaults.grace } = options;
  return { term: ttl === undefined ? ttl : ttl * 1_000, grace: grace === undefined ? grace : grace * 1_000 };
}

function describe(value: unknown): string {
  if (value === undefined || value === null || Number.isNaN(value)) return `${value}`;
  if (Array.isArray(value)) return "an array";
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}
