import type { Store } from "../store.js";
import { redis } from "./redis.js";
import type { StoreOptions } from "./self-check.js";

/** Returns the store that a URL names. */
export function storeFromUrl(url: string, options: StoreOptions = {}): Store {
  if (/^\s*rediss?:/i.test(url)) return redis(url, options);
  throw new TypeError("a store's URL begins with redis:// or rediss://");
}
