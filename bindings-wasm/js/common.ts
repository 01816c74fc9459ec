// What the entry point of every store exports.
export { LeaseDeniedError, LeaseLostError, StoreError, TimeLimitError } from "./errors.js";
export type { EndReason, StoreErrorKind } from "./errors.js";
export { Fence, FenceMap, OutOfOrderError, SharedFence, StaleTokenError } from "./fence.js";
export type { ReadNote, ReadToken } from "./fence.js";
export type { FencedLockOptions, FencedOptions, TransactionFunctions } from "./fenced/types.js";
export type { HeldLease, TokenWentBack } from "./held-lease.js";
export type { Holding, LeaseGroup, MultiLease, Permit, ReadLease } from "./lease-group.js";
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
  RequestEnd,
  RequestOptions,
} from "./options.js";
export type { Turn } from "./period.js";
export type { Store } from "./store.js";
export type { StoreOptions } from "./stores/self-check.js";
export type { Token } from "./vocabulary.js";
