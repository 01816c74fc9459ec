import "../generated/modules/admin.js";
export type { Holder, LockStatus } from "../admin/holder.js";
export { breakLock, identify, list, status } from "../admin/operations.js";
export type { AdminOptions, IdentifyOptions } from "../admin/operations.js";
