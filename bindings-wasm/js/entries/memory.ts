import "../generated/modules/lease.js";

export * from "../common.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export { Election } from "../election/with-modules/machine.js";
export { memory } from "../stores/memory.js";
