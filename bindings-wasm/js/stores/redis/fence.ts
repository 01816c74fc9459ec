import { StaleTokenError } from "../../fence.js";
import type { Store } from "../../store.js";
import type { Token } from "../../vocabulary.js";
import { checkResource } from "../resource.js";
import type { RedisClient } from "./options.js";
import type { RedisServer } from "./server.js";
import { serverOf } from "./store.js";

/** The timeout of a request without a signal, in ms. */
const TIMEOUT = 5_000;

/** Fences writes to data in Redis: once a newer holder is installed, the server rejects an older holder's writes. */
export class RedisFence {
  readonly #server: RedisServer;
  readonly #resource: string;

  /** `redis` is a store from `redis()`, or a URL or client as that takes. It need not be the store of the lock. */
  constructor(redis: Store | RedisClient | string, resource: string) {
    this.#resource = checkResource(resource);
    this.#server = serverOf(redis);
  }

  /** The full key that stores the highest token, for your own scripts. It is in the resource's hash slot. */
  get key(): string {
    return this.#server.fenceKey(this.#resource);
  }

  /** Raises the fence to a new holder's token. Call it before the first read. Throws `StaleTokenError`. */
  install(token: Token, signal?: AbortSignal): Promise<void> {
    return this.#offer(token, signal);
  }

  /**
   * Sets `key` to `value`, atomically with the check of `token`. Throws `StaleTokenError`. In a cluster, `key` must be
   * in the resource's hash slot, as `{orders}:total` is for `orders`. A client's `keyPrefix` applies to `key`.
   */
  async write(token: Token, key: string, value: string | Uint8Array, signal?: AbortSignal): Promise<void> {
    if (typeof key !== "string" || (typeof value !== "string" && !(value instanceof Uint8Array))) {
      throw new TypeError("the key must be a string, and the value a string or a Uint8Array");
    }
    // The clients take a Buffer, but no other Uint8Array.
    const data = typeof value === "string" ? value : (globalThis.Buffer?.from(value) ?? value);
    return this.#offer(token, signal, this.#server.keyPrefix + key, data);
  }

  async #offer(token: Token, given?: AbortSignal, key?: string, value?: string | Uint8Array): Promise<void> {
    const signal = given ?? AbortSignal.timeout(TIMEOUT);
    signal.throwIfAborted();
    const question = { name: this.#resource, token, key };
    const highest = await this.#server.run("redis_fence", question, { signal }, { checked: true, value });
    if (highest !== undefined) throw new StaleTokenError(token, highest);
  }
}
