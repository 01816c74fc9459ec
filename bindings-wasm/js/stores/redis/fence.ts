import { instanceTag } from "../../base/instance-tag.js";
import { askDirectly } from "../direct-request.js";
import { type ReadToken, staleToken } from "../../wasm/fence.js";
import { isInstance } from "../../base/realms.js";
import type { Store } from "../../base/store.js";
import type { Token } from "../../base/vocabulary.js";
import { checkResource } from "../resource.js";
import type { RedisClient } from "./options.js";
import type { RedisServer } from "./server.js";
import { serverOf } from "./store.js";
import type { Answer } from "./transport.js";

/** What precedes the value in the answer to a fenced read. */
const VALUE = "value ";

/** Fences writes to data in Redis: once a newer holder is installed, the server rejects an older holder's writes. */
export class RedisFence {
  readonly #server: RedisServer;
  readonly #resource: string;

  /** `redis` is a store from `redis()`, or a URL or client as that takes. It need not be the store of the lock. */
  constructor(redis: Store | RedisClient | string, resource: string) {
    this.#resource = checkResource(resource);
    this.#server = serverOf(redis);
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "RedisFence");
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
   * in the resource's hash slot, as `{orders}:total` is for `orders`. A client's `keyPrefix` applies to `key`. Over
   * HTTP, `value` must be a string.
   */
  async write(token: Token, key: string, value: string | Uint8Array, signal?: AbortSignal): Promise<void> {
    if (typeof key !== "string" || (typeof value !== "string" && !isInstance(value, Uint8Array))) {
      throw new TypeError("the key must be a string, and the value a string or a Uint8Array");
    }
    // The clients take a Buffer, but no other Uint8Array.
    const data = typeof value === "string" ? value : (globalThis.Buffer?.from(value) ?? value);
    return this.#offer(token, signal, this.#server.keyPrefix + key, data);
  }

  /** Installs a reader before its first read, after which older writers are rejected. Throws `StaleTokenError`. */
  async installRead(token: ReadToken, signal?: AbortSignal): Promise<void> {
    await this.#read(token, true, signal);
  }

  /** Throws `StaleTokenError` if a newer writer is installed. Call it after the reads that it should cover. */
  async admitRead(token: ReadToken, signal?: AbortSignal): Promise<void> {
    await this.#read(token, false, signal);
  }

  /** Gets the text of `key`, or `null`, atomically with `admitRead`. The rules for `key` are those of `write`. */
  async read(token: ReadToken, key: string, signal?: AbortSignal): Promise<string | null> {
    if (typeof key !== "string") throw new TypeError("the key must be a string");
    return this.#read(token, false, signal, this.#server.keyPrefix + key);
  }

  async #read(token: ReadToken, install: boolean, given?: AbortSignal, key?: string): Promise<string | null> {
    let value: string | null = null;
    // A large value need not pass through the module.
    const filter = (answer: Answer) => {
      if (!answer.text?.startsWith(VALUE)) return answer;
      value = answer.text.slice(VALUE.length);
      return { text: VALUE };
    };
    const question = { name: this.#resource, token, install, key };
    const writer = await within(given, (signal) =>
      this.#server.run("redis_read", question, { signal }, { checked: true, filter }),
    );
    if (writer !== undefined) throw staleToken(token, writer);
    return value;
  }

  async #offer(token: Token, given?: AbortSignal, key?: string, value?: string | Uint8Array): Promise<void> {
    const question = { name: this.#resource, token, key };
    const highest = await within(given, (signal) =>
      this.#server.run("redis_fence", question, { signal }, { checked: true, value }),
    );
    if (highest !== undefined) throw staleToken(token, highest);
  }
}

/** The caller's signal replaces the default timeout. */
function within<T>(signal: AbortSignal | undefined, send: (signal: AbortSignal) => Promise<T>): Promise<T> {
  signal?.throwIfAborted();
  return signal ? send(signal) : askDirectly(send);
}
