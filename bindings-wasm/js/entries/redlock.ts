import "../generated/modules/redlock.js";

export * from "../common.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export { Election } from "../election/with-modules/redlock.js";
export type { RedisClient, TlsOptions } from "../stores/redis/options.js";
export { redlock } from "../stores/redis/redlock.js";
export type { RedlockOptions } from "../stores/redis/redlock.js";
