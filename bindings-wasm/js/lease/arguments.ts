// Checks the arguments of `LockManager` and `Election`. No message repeats a value, which may be a misplaced secret.
import type { Timing } from "./driver.js";
import { wasm } from "../wasm/module.js";
import type {
  LeaseOptions,
  LockMember,
  ManagerOptions,
  ModeOptions,
  PeriodOptions,
  RequestOptions,
} from "../base/options.js";
import { isInstance } from "../base/realms.js";
import type { Store } from "../base/store.js";
import type { StoreOptions } from "../stores/self-check.js";

/** The longest name that every store takes, in bytes. */
const MAX_NAME = 1_024;

/** In bytes. With the longest name, a value fits into one command even if JSON escapes every byte. */
const MAX_VALUE = 4_096;

/** The end of the year 9999, in ms. A later time is probably in a smaller unit, and would block a job. */
const LATEST = 253_402_300_799_999;

let storeFromUrl: (address: string, options: StoreOptions) => Store = () => {
  throw new TypeError(
    'for a URL, import LockManager from "tenure"; with this entry point, pass a store like etcd(url)',
  );
};

/** Lets a URL stand for a store. The entry point of a single store does not call this. */
export function acceptUrls(open: typeof storeFromUrl): void {
  storeFromUrl = open;
}

export function toStore(store: unknown, { onWarning }: ManagerOptions): Store {
  if (typeof store === "string" || isInstance(store, URL)) return storeFromUrl(`${store}`, { onWarning });
  if (typeof (store as Partial<Store> | undefined)?.ask === "function") return store as Store;
  throw new TypeError(`expected a store or its URL, but got ${describe(store)}: ${storeAdvice(store)}`);
}

function storeAdvice(store: unknown): string {
  if (Array.isArray(store)) return "for several Redis servers, pass redlock([...])";
  if (typeof store === "function") return "call it, as in redis(url), or wrap your own function with fromFunction()";
  if (isInstance(store, Promise)) return "await it first";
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

/** Like `toName`, and also refuses a name that `store` can never grant. */
export function toLockName(name: unknown, store: Store): string {
  const text = toName(name);
  const fault = store.nameFault?.(text);
  if (fault) throw new TypeError(fault);
  return text;
}

function stringified(name: unknown): string {
  if (typeof name === "number" ? !Number.isNaN(name) : typeof name === "bigint" || typeof name === "boolean") {
    return `${name}`;
  }
  // An object may have a faithful text of its own, like a URL or a database's ID.
  if (typeof name === "object" && name && "toString" in name && !Array.isArray(name) && !isInstance(name, Date)) {
    const text = `${name}`;
    if (!/^\[object .*\]$|\ufffd/.test(text)) return text;
  }
  throw new TypeError(`a lock's name must be a string, not ${describe(name)}`);
}

/** Converts the value of an election's leader. */
export function toValue(value: unknown = ""): string {
  const text = `${value}`;
  const { length } = new TextEncoder().encode(text);
  if (length > MAX_VALUE) throw new RangeError(`a value has at most ${MAX_VALUE} bytes, not ${length}`);
  return text;
}

export function toLeaseOptions<Options extends LeaseOptions>(options: Options | null | undefined): Partial<Options> {
  if (options === undefined || options === null) return {};
  if (typeof options !== "object") throw new TypeError(`the options must be an object, not ${describe(options)}`);
  checkMilliseconds("ttl", options.ttl);
  checkMilliseconds("grace", options.grace);
  checkDrift(options.driftPpm);
  checkHook("onError", options.onError);
  checkHook("onRequestEnd", options.onRequestEnd);
  if (typeof (options.identify ?? true) !== "boolean") {
    throw new TypeError(`identify must be true or false, not ${describe(options.identify)}`);
  }
  return options;
}

/** The core checks whether it leaves room in the TTL. An empty string, as from an unset variable, must not mean 0. */
export function checkDrift(value: unknown): void {
  if (value === undefined || value === null) return;
  if (typeof value !== "number" && !(typeof value === "string" && /^\d+$/.test(value))) {
    throw new TypeError(`driftPpm must be a number of parts per million, not ${describe(value)}`);
  }
  if (Number(value) >>> 0 !== Number(value)) {
    throw new RangeError(`driftPpm must be a whole number from 0 to 999999, not ${Number(value)}`);
  }
}

export function checkHook(option: string, hook: unknown): void {
  if (hook && typeof hook !== "function") throw new TypeError(`${option} must be a function, not ${describe(hook)}`);
}

export function toLockOptions(given: RequestOptions | null | undefined): RequestOptions {
  const options = toLeaseOptions(given);
  const { signal, steal } = options as { signal?: AbortSignal; steal?: unknown };
  // Signals of other realms and of polyfills are not instances of `AbortSignal`.
  if (
    signal !== undefined &&
    signal !== null &&
    (typeof signal.addEventListener !== "function" || !("aborted" in signal))
  ) {
    throw new TypeError(`signal must be an AbortSignal, not ${describe(signal)}`);
  }
  checkMode(options.mode);
  if (steal) {
    const why = "a holder on another machine cannot be stopped at once. It is replaced when its ttl has passed";
    throw new DOMException(`Tenure has no steal: ${why}`, "NotSupportedError");
  }
  checkPositive("atMost", options.atMost);
  return options;
}

function checkMode(mode: unknown = "exclusive"): void {
  if (mode !== "exclusive" && mode !== "shared") throw new TypeError('mode must be "exclusive" or "shared"');
}

/** Checks how `name` is to be held, and that `store` can do that. */
export function toMember(name: unknown, { mode, limit, slotsOnly }: ModeOptions, store: Store): LockMember {
  const member = { name: toLockName(name, store), mode, limit, slotsOnly };
  checkMode(mode);
  if (limit === undefined) {
    if (slotsOnly) throw new TypeError("slotsOnly needs a limit");
  } else {
    if (typeof limit !== "number") throw new TypeError(`limit must be a number, not ${describe(limit)}`);
    const highest: number = wasm().max_limit();
    if (!Number.isInteger(limit) || limit < 1 || limit > highest) {
      throw new RangeError(`limit must be a whole number from 1 to ${highest}, not ${limit}`);
    }
    if (mode !== undefined) throw new TypeError("limit and mode cannot be combined");
  }
  if (store.madeBy === "http" && (limit !== undefined || mode === "shared")) {
    const missing = limit === undefined ? "shared mode" : "semaphores";
    throw new DOMException(`http() has no ${missing}, only exclusive locks and elections`, "NotSupportedError");
  }
  if (store.sharing || slotsOnly || (limit === undefined && mode !== "shared")) return member;
  const advice =
    limit === undefined
      ? "use one Redis server or cluster, PostgreSQL, etcd or Durable Objects"
      : "a permit would not exclude a plain lock of the same name. Set slotsOnly: true to accept that";
  throw new DOMException(`this store has no shared mode: ${advice}`, "NotSupportedError");
}

/** Checks the names of a multi-lock. */
export function toMembers(given: unknown, options: RequestOptions, store: Store): LockMember[] {
  if (typeof given !== "object" || !given || !(Symbol.iterator in given)) {
    throw new TypeError(`the names must be an array, not ${describe(given)}`);
  }
  if (options.mode === "shared" || options.limit !== undefined || options.slotsOnly) {
    throw new TypeError('give mode and limit for each name, as in ["a", { name: "b", mode: "shared" }]');
  }
  const members = Array.from(given as Iterable<unknown>, (one) => {
    const isMember = typeof one === "object" && one && "name" in one;
    return isMember ? toMember(one.name, one as ModeOptions, store) : toMember(one, {}, store);
  });
  if (members.length === 0) throw new RangeError("a multi-lock needs at least one name");
  if (new Set(members.map(({ name }) => name)).size < members.length) {
    throw new TypeError("a multi-lock must not have the same name twice");
  }
  return members;
}

/** Checks the types of a period's options, and returns whether they ask for one. */
export function hasPeriod({ oncePer, atLeast, period, offset, due, noRetry }: PeriodOptions): boolean {
  if (oncePer === undefined && (offset !== undefined || (noRetry && period === undefined))) {
    throw new TypeError("offset and noRetry need oncePer; noRetry also works with period");
  }
  if (oncePer === undefined && atLeast === undefined && period === undefined) {
    if (due !== undefined) throw new TypeError("due needs oncePer, atLeast or period");
    return false;
  }
  if ([oncePer, atLeast, period].filter((option) => option !== undefined).length > 1) {
    throw new TypeError("oncePer, atLeast and period cannot be combined");
  }
  checkPositive("oncePer", oncePer);
  checkPositive("atLeast", atLeast);
  checkMilliseconds("offset", offset);
  checkPositive("due", toMilliseconds(due));
  for (const bound of period === undefined ? [] : (["start", "end"] as const)) {
    const time = toMilliseconds(period?.[bound]);
    if (time === undefined || time === null) throw new TypeError("period must be { start, end }, as dates or in ms");
    checkMilliseconds(`period.${bound}`, time);
    if (Number(time) > LATEST) throw new RangeError(`period.${bound} is after the year 9999: give a Date or ms`);
  }
  return true;
}

function toMilliseconds(time: unknown): unknown {
  return isInstance(time, Date) ? time.getTime() : time;
}

export function checkPositive(option: string, value: unknown): void {
  checkMilliseconds(option, value);
  if (value !== undefined && Number(value) === 0) throw new RangeError(`${option} must be more than 0 ms`);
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
  return {
    term: ttl === undefined ? ttl : ttl * 1_000,
    grace: grace === undefined ? grace : grace * 1_000,
    drift: options.driftPpm ?? defaults.driftPpm,
  };
}

/** Returns whether `options` and their `defaults` let a lease record its holder. */
export function identifies(options: LeaseOptions, defaults: LeaseOptions): boolean {
  return options.identify ?? defaults.identify ?? true;
}

function describe(value: unknown): string {
  if (value === undefined || value === null || Number.isNaN(value)) return `${value}`;
  if (Array.isArray(value)) return "an array";
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}
