// The store's nonce is all that a renewal or release needs, so a page can neither choose it nor see another's. All
// versions of the endpoint must derive the same ones, or leases would not survive a deployment.
import { toHex } from "../runtime/entropy.js";
import type { Nonce } from "../base/vocabulary.js";

export function storeNonce(userId: string, name: string, pageNonce: string): Promise<Nonce> {
  return hash("tenure/1/nonce", userId, name, pageNonce);
}

/** Returns what lets observers tell one grant from another. */
export async function grantId(nonce: Nonce): Promise<string> {
  return toHex(await hash("tenure/1/grant", toHex(nonce)));
}

/** Returns the first 128 bits of the SHA-256 of `parts`, each preceded by its length in bytes and a colon. */
async function hash(...parts: string[]): Promise<bigint> {
  const encoder = new TextEncoder();
  const text = parts.map((part) => `${encoder.encode(part).length}:${part}`).join("");
  const digest = new DataView(await crypto.subtle.digest("SHA-256", encoder.encode(text)));
  return (digest.getBigUint64(0) << 64n) | digest.getBigUint64(8);
}
