import { clock } from "./clock.js";

/** Bits are drawn in batches, since each draw takes microseconds in Node. */
const words = new BigUint64Array(128);

/** How long a batch is used, in µs. A process that is restored from a snapshot must not share bits with its copies. */
const MAX_AGE = 10_000;

let used = words.length;
let drawn = 0;

/** Returns 128 fresh random bits. */
export function entropy(): bigint {
  const now = clock.now();
  if (used === words.length || now - drawn > MAX_AGE) {
    crypto.getRandomValues(words);
    [used, drawn] = [0, now];
  }
  return (words[used++]! << 64n) | words[used++]!;
}

/** Writes 128 bits, such as a nonce, as 32 digits. */
export function toHex(bits: bigint): string {
  return bits.toString(16).padStart(32, "0");
}
