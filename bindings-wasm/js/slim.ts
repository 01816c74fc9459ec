// Everything, without the WebAssembly module: `init` says where that is.
import { acceptUrls } from "./lease/arguments.js";
import { provideFenced } from "./lease/hook.js";
import { FENCED_METHODS } from "./fenced/methods.js";
import { createBindings } from "./generated/glue/tenure.js";
import { LockManager as Manager } from "./manager/lock-manager.js";
import { provide } from "./wasm/module.js";
import { isInstance } from "./base/realms.js";
import { storeFromUrl } from "./stores/url.js";

export * from "./common.js";
export { CommitUnknownError, FenceTimeoutError } from "./fenced/errors.js";
export { fenced } from "./fenced/of-token.js";
export { Lease } from "./wasm/lease.js";
export { fromFunction } from "./base/store.js";
export type { Call } from "./base/store.js";
export { azureBlob } from "./stores/azure-blob.js";
export { DurableObjectFence } from "./stores/durable-object/fence.js";
export { LockObject } from "./stores/durable-object/object.js";
export type { ObjectState, ObjectStorage } from "./stores/durable-object/object.js";
export { durableObject } from "./stores/durable-object/store.js";
export type { ObjectNamespace } from "./stores/durable-object/store.js";
export { etcd } from "./stores/etcd.js";
export { memory } from "./stores/memory.js";
export type { HttpOptions } from "./stores/post.js";
export { PageBlobFence } from "./stores/page-blob-fence.js";
export { PostgresDocuments } from "./stores/postgres/documents.js";
export { PostgresFence } from "./stores/postgres/fence.js";
export type { PostgresClient } from "./stores/postgres/database.js";
export type { PostgresJs } from "./stores/postgres/postgres-js.js";
export { postgres } from "./stores/postgres/store.js";
export type { PostgresStore } from "./stores/postgres/store.js";
export { RedisFence } from "./stores/redis/fence.js";
export type { RedisClient, RedisOptions, TlsOptions } from "./stores/redis/options.js";
export { redlock } from "./stores/redis/redlock.js";
export type { RedlockOptions } from "./stores/redis/redlock.js";
export { redis } from "./stores/redis/store.js";
export type * from "./base/vocabulary.js";

/** Acquires distributed locks, with an interface modelled on the Web Locks API. */
export const LockManager = /* @__PURE__ */ withAllStores();
export type LockManager = Manager;

/** Enables URLs and `fenced`. A bundler drops this call, and so the stores, if `LockManager` is not imported. */
function withAllStores(): typeof Manager {
  acceptUrls(storeFromUrl);
  provideFenced(FENCED_METHODS);
  return Manager;
}

/**
 * Supplies the compiled `tenure/tenure.wasm` to `tenure/slim`. Call it once, before anything else.
 *
 * For example: `init(await WebAssembly.compileStreaming(fetch(url)))`. The much smaller `tenure/lease.wasm` supports
 * `Lease`, `Fence`, `SharedFence`, and a `LockManager` on your own stores, or on Durable Objects without readers.
 */
export function init(compiled: WebAssembly.Module): void {
  if (!isInstance(compiled, WebAssembly.Module)) throw new TypeError("init() takes a compiled WebAssembly.Module");
  provide(createBindings, () => compiled);
}
