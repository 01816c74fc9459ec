import "../generated/modules/lease.js";
import "../generated/modules/records.js";
export * from "../common.js";
export { D1Fence, d1 } from "../stores/record/d1.js";
export type { D1Binding, D1Statement } from "../stores/record/d1.js";
