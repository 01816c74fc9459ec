import "../generated/modules/lease.js";
import "../generated/modules/redis.js";

export * from "../common.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export { Election } from "../election/with-modules/redis.js";
export { RedisFence } from "../stores/redis/fence.js";
export type { RedisClient, RedisOptions, TlsOptions } from "../stores/redis/options.js";
export { redis } from "../stores/redis/store.js";
