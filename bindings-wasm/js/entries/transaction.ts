import "../generated/modules/transaction.js";

export { LeaseDeniedError, StoreError } from "../base/errors.js";
export type { RequestEnd } from "../base/options.js";
export { lockTransaction } from "../transaction-lock/lock.js";
export type { TransactionKey, TransactionLockOptions } from "../transaction-lock/arguments.js";
