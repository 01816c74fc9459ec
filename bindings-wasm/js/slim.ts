// Everything, without the WebAssembly module: `init` says where that is.
import { provide } from "./module.js";

export { LeaseDeniedError, LeaseLostError, StoreError, TimeLimitError } from "./errors.js";
export type { EndReason, StoreErrorKind } from "./errors.js";
export { Fence, FenceMap, OutOfOrderError, SharedFence, StaleTokenError } from "./fence.js";
export type { ReadNote, ReadToken } from "./fence.js";
export type { HeldLease, TokenWentBack } from "./held-lease.js";
export type { Holding, LeaseGroup, MultiLease, Permit, ReadLease } from "./lease-group.js";
export { Lease } from "./lease.js";
export type { Closable } from "./lifetime.js";
export { LockManager } from "./lock-manager.js";
export type { Granted, Guarantees, LockInfo, LockManagerSnapshot } from "./lock-manager.js";
export type {
  ErrorContext,
  LeaseOptions,
  LockMember,
  LockOptions,
  ManagerOptions,
  ModeOptions,
  MultiOptions,
  PeriodBounds,
  PeriodOptions,
  RequestOptions,
} from "./options.js";
export type { Turn } from "./period.js";
export { fromFunction } from "./store.js";
export type { Call, Store } from "./store.js";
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
export type { StoreOptions } from "./stores/self-check.js";
export type * from "./vocabulary.js";

/** Supplies the compiled `tenure/tenure.wasm` to `tenure/slim`. Call it once, before anything else. */
export function init(compiled: WebAssembly.Module): void {
  if (!(compiled instanceof WebAssembly.Module)) throw new TypeError("init() takes a compiled WebAssembly.Module");
  provide(() => compiled, false);
}
