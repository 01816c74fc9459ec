import "../generated/modules/lease.js";
import "../generated/modules/records.js";

export * from "../common.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export { Election } from "../election/with-modules/machine.js";
export { R2Fence, r2 } from "../stores/record/r2.js";
export type { R2Binding, R2Options } from "../stores/record/r2.js";
