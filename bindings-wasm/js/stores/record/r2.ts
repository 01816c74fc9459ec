// Cloudflare R2. The objects are those of Tenure's S3 store.
import { instanceTag } from "../../base/instance-tag.js";
import { Fence } from "../../wasm/fence.js";
import type { Closable } from "../../base/lifetime.js";
import { isInstance } from "../../base/realms.js";
import type { Store } from "../../base/store.js";
import type { Token } from "../../base/vocabulary.js";
import { checkResource } from "../resource.js";
import { recordStore } from "./store.js";

/** The binding of an R2 bucket, such as `env.BUCKET`. */
export interface R2Binding {
  get(key: string): Promise<{ httpEtag: string; uploaded: Date; arrayBuffer(): Promise<ArrayBuffer> } | null>;
  head(key: string): Promise<unknown>;
  put(key: string, value: any, options: { onlyIf: any }): Promise<{ httpEtag: string } | null>;
}

/** Options for a store in R2. */
export interface R2Options {
  /** The folder of the objects, as in `s3://BUCKET/PREFIX`. Default: the top of the bucket. */
  prefix?: string | undefined;
}

/** A fenced object starts with this, its highest token and a line feed. */
const MARK = "tenure-token: ";

/** The largest fenced object that the Rust library reads, in bytes. */
const MAX_OBJECT = 4 << 20;

/** How often a throttled write to a fence is repeated. */
const RETRIES = 3;

/** R2 takes one write to an object in this time, in ms. */
const WRITE_INTERVAL = 1_000;

/** Returns a store in an R2 bucket. */
export function r2(bucket: R2Binding, { prefix = "" }: R2Options = {}): Store & Closable {
  checkBinding(bucket);
  if (typeof prefix !== "string") throw new TypeError("the prefix must be a string");
  const folder = prefix.replaceAll(/^\/+|\/+$/g, "").replace(/.$/s, "$&/");
  return recordStore({
    service: "R2",
    async read({ key }) {
      const object = await bucket.get(folder + key);
      if (!object) return undefined;
      const elapsed = Date.now() - object.uploaded.getTime();
      return { version: object.httpEtag, document: new TextDecoder().decode(await object.arrayBuffer()), elapsed };
    },
    // The state machine retries a lock's requests itself.
    write: ({ key, document, version }) =>
      (key.endsWith("~fence") ? putWithRetries : put)(bucket, folder + key, document!, version),
  });
}

/**
 * Fences one object in R2. The object is stored as the line `tenure-token: TOKEN` and then the data. It can have at
 * most 4 MiB. Both methods write, so the second of two quick calls is throttled. It is retried three times, a second
 * apart, and then throws R2's error.
 */
export class R2Fence {
  readonly #bucket: R2Binding;
  readonly #key: string;

  /** `key` is the object's full key. */
  constructor(bucket: R2Binding, key: string) {
    checkBinding(bucket);
    if (/^$|~|\.lock$/.test(checkResource(key))) {
      throw new TypeError("a fenced object's key must not be empty, end with .lock, or contain ~");
    }
    this.#bucket = bucket;
    this.#key = key;
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "R2Fence");
  }

  /** Raises the fence to a new holder's token, and returns the data. Call it first. Throws `StaleTokenError`. */
  install(token: Token): Promise<Uint8Array> {
    return this.change(token, (data) => data);
  }

  /**
   * Replaces the data, which is empty at first, atomically with the check of `token`, and returns the new data. `change`
   * is called again if another client wrote meanwhile. Throws `StaleTokenError`.
   */
  async change(token: Token, change: (data: Uint8Array) => Uint8Array | string): Promise<Uint8Array> {
    for (;;) {
      const object = await this.#bucket.get(this.#key);
      const [highest, stored] = object ? split(await object.arrayBuffer()) : [undefined, new Uint8Array()];
      new Fence(highest).admit(token);
      const changed = change(stored);
      const data = typeof changed === "string" ? new TextEncoder().encode(changed) : changed;
      if (!isInstance(data, Uint8Array)) throw new TypeError("the new data must be a string or a Uint8Array");
      const line = new TextEncoder().encode(`${MARK}${token}\n`);
      if (line.length + data.length > MAX_OBJECT) throw new RangeError("a fenced object is limited to 4 MiB");
      const body = new Uint8Array(line.length + data.length);
      body.set(line);
      body.set(data, line.length);
      // Even if nothing has changed: only a conditional write proves that the read was current.
      if (await putWithRetries(this.#bucket, this.#key, body, object?.httpEtag)) return data;
    }
  }
}

function split(object: ArrayBuffer): [Token, Uint8Array] {
  const bytes = new Uint8Array(object);
  const [line, token] = new RegExp(`^${MARK}(\\d+)\n`).exec(String.fromCharCode(...bytes.subarray(0, 40))) ?? [];
  if (!line) throw new TypeError("the object was not written through a fence: use a new key");
  return [BigInt(token!), bytes.subarray(line.length)];
}

/** Returns the new version, or `undefined` if the object does not have `version`, or exists although none is given. */
async function put(
  bucket: R2Binding,
  key: string,
  body: string | Uint8Array,
  version: string | undefined,
): Promise<string | undefined> {
  const onlyIf = new Headers(version === undefined ? { "If-None-Match": "*" } : { "If-Match": version });
  return (await bucket.put(key, body, { onlyIf }))?.httpEtag;
}

/** Like `put`, and repeats a write that R2 has refused with error 10058, for coming too soon after another. */
async function putWithRetries(...request: Parameters<typeof put>): Promise<string | undefined> {
  for (let retries = 0; ; retries++) {
    try {
      return await put(...request);
    } catch (error) {
      if (retries === RETRIES || !/\(10058\)/.test(String(error))) throw error;
    }
    await new Promise((resolve) => {
      setTimeout(resolve, WRITE_INTERVAL);
    });
  }
}

/** Workers KV has `get` and `put` too, but ignores conditions. */
function checkBinding(bucket: R2Binding): void {
  if (typeof bucket?.head !== "function") throw new TypeError("expected the binding of an R2 bucket, as env.BUCKET");
}
