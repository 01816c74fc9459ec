import "../generated/modules/lease.js";
import "../generated/modules/etcd.js";
export * from "../common.js";
export { etcd } from "../stores/etcd.js";
export type { HttpOptions } from "../stores/post.js";
