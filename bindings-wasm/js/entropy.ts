const words = new BigUint64Array(2);

/** Returns 128 fresh random bits. None are drawn in advance, because a snapshot of the process would copy them. */
export function entropy(): bigint {
  crypto.getRandomValues(words);
  return (words[0]! << 64n) | words[1]!;
}
