// The functions that the WebAssembly module imports: see src/js/host.rs. They must not throw, because an exception would
// unwind through Rust.

type Fields = Record<string, unknown>;

/** Returns the imports for one instance. `memory` is called only after the instance exists. */
export function createHost(memory: () => WebAssembly.Memory) {
  const cache = new Map<number, string[]>();

  /** Reads Rust names that are separated by spaces, in camel case. They are constants, so each is decoded once. */
  function names(address: number, length: number): string[] {
    const key = address * 1_024 + length;
    let found = cache.get(key);
    if (!found) {
      const text = new TextDecoder().decode(new Uint8Array(memory().buffer, address, length));
      found = text.trim().split(" ").map(camelCase);
      cache.set(key, found);
    }
    return found;
  }
  const name = (address: number, length: number) => names(address, length)[0]!;

  return {
    name,
    get: (object: Fields | undefined, address: number, length: number) => object?.[name(address, length)],
    set(object: Fields, address: number, length: number, value: unknown) {
      object[name(address, length)] = value;
    },
    has: (object: Fields | undefined, address: number, length: number) => !isAbsent(object?.[name(address, length)]),
    variant: (address: number, length: number) => ({ kind: name(address, length) }),
    kind_position: (object: { kind: string } | undefined, address: number, length: number) =>
      names(address, length).indexOf(object?.kind as string),
    get_number: (object: Fields | undefined, address: number, length: number) =>
      toNumber(object?.[name(address, length)]),
    set_number(object: Fields, address: number, length: number, number: number) {
      object[name(address, length)] = number;
    },
    position: (value: string, address: number, length: number) => names(address, length).indexOf(value),
    none_of: (value: unknown, address: number, length: number) =>
      new TypeError(`${describe(value)} is none of ${names(address, length).join(", ")}`),
    in_field(error: Error, address: number, length: number) {
      error.message += ` (in ${name(address, length)})`;
      return error;
    },

    object: () => ({}),
    array: () => [],
    push: (array: unknown[], item: unknown) => array.push(item),
    item: (array: unknown[] | undefined, index: number) => array?.[index],
    range_error: (message: string) => new RangeError(message),
    invalid: (value: unknown, fault: string) => new RangeError(`${describe(value)} ${fault}`),

    from_number: (number: number) => number,
    from_bits: (high: bigint, low: bigint) => (high === 0n ? low : (high << 64n) | low),
    from_text: (text: string) => text,
    from_bytes: (view: Uint8Array) => view.slice(),

    is_absent: isAbsent,
    is_truthy: (value: unknown) => Boolean(value),
    is_bigint: (value: unknown) => typeof value === "bigint",
    fits: (value: unknown) => typeof value === "bigint" && BigInt.asUintN(64, value) === value,
    to_bits: (value: bigint, shift: number) => (shift === 0 ? value : value >> BigInt(shift)),
    to_number: toNumber,
    to_text: (value: unknown) => (typeof value === "string" ? value : undefined),
    to_bytes: (value: unknown) => (ArrayBuffer.isView(value) ? value : undefined),
  };
}

function isAbsent(value: unknown): boolean {
  return value === undefined || value === null;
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
