// The functions that the WebAssembly module imports: see src/js/host.rs. They must not throw, because an exception would
// unwind through Rust.

import { restoreTextCodecs } from "./text-codecs.js";

restoreTextCodecs();

type Fields = Record<string | number, unknown>;

const MAX_TOKEN = 2n ** 63n - 1n;

/** The size of the table of field names. A lock looks up about two hundred, and a `Map` is too slow for that. */
const RECENT_FIELDS = 1_024;

/** Returns the imports for one instance. `memory` is called only after the instance exists. */
export function createHost(memory: () => WebAssembly.Memory) {
  const cache = new Map<number, string[]>();
  const recentAddresses = new Int32Array(RECENT_FIELDS);
  const recentFields = Array<string>(RECENT_FIELDS).fill("");
  const stack: Fields[] = [];
  let top: Fields = {};
  let error: Error | undefined;

  /** Decodes the names at an address. They are constants. */
  function names(address: number): string[] {
    let found = cache.get(address);
    if (!found) {
      const bytes = new Uint8Array(memory().buffer, address);
      const text = new TextDecoder().decode(bytes.subarray(0, bytes.indexOf(0)));
      cache.set(address, (found = text.trim().split(" ").map(camelCase)));
    }
    return found;
  }

  /** Returns an array's index, or the first name at an address. */
  function field(key: number): string | number {
    if (key < 0) return ~key;

    const slot = key % RECENT_FIELDS;
    if (recentAddresses[slot] !== key) {
      recentAddresses[slot] = key;
      recentFields[slot] = names(key)[0]!;
    }
    return recentFields[slot]!;
  }

  const get = (key: number) => top[field(key)];

  function put(key: number, value: unknown): void {
    top[field(key)] = value;
  }

  function push(value: unknown): void {
    stack.push(top);
    top = (value ?? {}) as Fields;
  }

  function close(): void {
    top = stack.pop()!;
  }

  function create(key: number, value: object): void {
    put(key, value);
    push(value);
  }

  /** Records that a field is invalid, and returns a value to go on with. */
  function invalid<T>(key: number, fault: string, substitute: T): T {
    error ??= new RangeError(`${describe(get(key))} ${fault}${key < 0 ? "" : ` (in ${field(key)})`}`);
    return substitute;
  }

  function position(value: unknown, list: number): number {
    const found = names(list).indexOf(value as string);
    if (found >= 0) return found;
    error ??= new TypeError(`${describe(value)} is not one of ${names(list).join(", ")}`);
    return 0;
  }

  return {
    load(value: unknown) {
      error = undefined;
      push([value]);
    },
    unload() {
      close();
      return error;
    },
    take() {
      const value = top[0];
      close();
      return value;
    },

    open: (key: number) => push(get(key)),
    open_variant(key: number, list: number) {
      push(get(key));
      return position(top["kind"], list);
    },
    close,

    has: (key: number) => (get(key) ?? undefined) !== undefined,
    flag: (key: number) => Boolean(get(key)),
    whole(key: number, max: number) {
      const number = toNumber(get(key));
      return number >>> 0 === number && number <= max ? number : invalid(key, `is not a whole number up to ${max}`, 0);
    },
    micros(key: number) {
      const number = toNumber(get(key));
      return number >= 0 ? number : invalid(key, "is not a time of 0 or more", 0);
    },
    token(key: number) {
      const value = get(key);
      if (typeof value === "bigint" && value > 0n && value <= MAX_TOKEN) return value;
      return invalid(key, "is not a fencing token: it must be a bigint from 1 to 2^63 - 1", 1n);
    },
    wide(key: number) {
      const value = get(key);
      if (typeof value === "bigint" && BigInt.asUintN(64, value) === value) return value;
      return invalid(key, "is not a bigint of 64 bits", 0n);
    },
    bits(key: number, shift: number) {
      const value = get(key);
      if (typeof value !== "bigint") return invalid(key, "is not a bigint", 0n);
      return shift === 0 ? value : value >> BigInt(shift);
    },
    choice: (key: number, list: number) => position(get(key), list),
    text(key: number) {
      const value = get(key);
      return typeof value === "string" ? value : invalid(key, "is not a string", "");
    },
    bytes(key: number) {
      const value = get(key);
      return ArrayBuffer.isView(value) ? value : invalid(key, "is not a Uint8Array", new Uint8Array());
    },

    put_object: (key: number) => create(key, {}),
    put_array: (key: number) => create(key, []),
    put_variant: (key: number, kind: number) => create(key, { kind: field(kind) }),

    put_undefined: (key: number) => put(key, undefined),
    put_flag: put,
    put_number: (key: number, number: number) => put(key, number < 2 ** 64 ? number : Infinity),
    put_bits: (key: number, high: bigint, low: bigint) => put(key, high === 0n ? low : (high << 64n) | low),
    put_name: (key: number, name: number) => put(key, field(name)),
    put_text: put,
    put_bytes: (key: number, view: Uint8Array) => put(key, view.slice()),

    range_error: (message: string) => new RangeError(message),
  };
}

function toNumber(value: unknown): number {
  return typeof value === "number" || typeof value === "string" ? Number(value) : NaN;
}

function camelCase(name: string): string {
  const converted = name.replace(/^.|_./g, (start) => (start[1] ? start[1].toUpperCase() : start.toLowerCase()));
  // A property key is interned, which makes later look-ups and comparisons fast.
  return Object.keys({ [converted]: 0 })[0]!;
}

function describe(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, 40));
  return Object(value) === value ? "an object" : String(value);
}
