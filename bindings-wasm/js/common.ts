// What the entry point of every store exports.
export { LeaseDeniedError, LeaseLostError, StoreError, TimeLimitError } from "./base/errors.js";
export type { EndReason, StoreErrorKind } from "./base/errors.js";
export { Fence, FenceMap, OutOfOrderError, SharedFence, StaleTokenError } from "./wasm/fence.js";
export type { ReadNote, ReadToken } from "./wasm/fence.js";
export type { FencedLockOptions, FencedOptions, TransactionFunctions } from "./lease/types.js";
export type { HeldLease, TokenWentBack } from "./lease/held-lease.js";
export type { Holding, LeaseGroup, MultiLease, Permit, ReadLease } from "./lease/lease-group.js";
export type { Closable } from "./base/lifetime.js";
export { LockManager } from "./manager/lock-manager.js";
export type { Granted, Guarantees, LockInfo, LockManagerSnapshot } from "./manager/lock-manager.js";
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
  RequestEnd,
  RequestOptions,
} from "./base/options.js";
export type { Turn } from "./manager/period.js";
export type { Store } from "./base/store.js";
export type { StoreOptions } from "./stores/self-check.js";
export type { Token } from "./base/vocabulary.js";
