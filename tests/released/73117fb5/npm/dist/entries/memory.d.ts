import "../generated/modules/lease.js";
export * from "../common.js";
export { memory } from "../stores/memory.js";
