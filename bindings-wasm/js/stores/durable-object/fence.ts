import { sharedByCopies } from "../../base/copies.js";
import { Fence } from "../../wasm/fence.js";
import type { Token } from "../../base/vocabulary.js";
import { checkResource } from "../resource.js";
import type { ObjectStorage } from "./object.js";

/** The last operation on each fence of a storage, while one is running. */
const running = /* @__PURE__ */ sharedByCopies("objectFences", new WeakMap<object, Map<string, Promise<unknown>>>());

/**
 * Fences writes to the storage of your own Durable Object. The highest token is stored with the data. Its key is
 * `__tenure:1:fence:RESOURCE`. The writes may also use SQL.
 */
export class DurableObjectFence {
  readonly #storage: ObjectStorage;
  readonly #key: string;

  /** `storage` is the object's `ctx.storage`. An object can have several resources, each with its own lock. */
  constructor(storage: ObjectStorage, resource: string) {
    if (typeof storage?.put !== "function") throw new TypeError("a DurableObjectFence takes the object's ctx.storage");
    this.#storage = storage;
    this.#key = `__tenure:1:fence:${checkResource(resource)}`;
  }

  /** Raises the fence to a new holder's token. Call it before the first read. Throws `StaleTokenError`. */
  install(token: Token): Promise<void> {
    return this.write(token, () => {});
  }

  /**
   * Runs `callback` and returns its result, or throws `StaleTokenError` if a newer holder was installed. Other calls on
   * this fence wait until `callback` has finished, so it must not use the fence itself.
   */
  write<T>(token: Token, callback: () => T | PromiseLike<T>): Promise<T> {
    const [storage, key] = [this.#storage, this.#key];
    const guarded = async () => {
      const highest = (await storage.get(key)) as Token | undefined;
      new Fence(highest).install(token);
      if (token !== highest) await storage.put(key, token);
      return callback();
    };
    const queue = running.get(storage) ?? new Map<string, Promise<unknown>>();
    running.set(storage, queue);
    const result = (queue.get(key) ?? Promise.resolve()).then(guarded);
    const forget = () => queue.get(key) === last && queue.delete(key);
    const last: Promise<unknown> = result.then(forget, forget);
    queue.set(key, last);
    return result;
  }
}
