import "../generated/modules/lease.js";
import "../generated/modules/etcd.js";

export * from "../common.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export { Election } from "../election/with-modules/etcd.js";
export { etcd } from "../stores/etcd.js";
export type { HttpOptions } from "../stores/post.js";
