import "../generated/modules/admin.js";

export type { JobAttempt } from "../admin/attempt.js";
export type { Holder, LockStatus } from "../admin/holder.js";
export { breakLock, identify, lastAttempt, list, status } from "../admin/operations.js";
export type { AdminOptions, IdentifyOptions } from "../admin/operations.js";
