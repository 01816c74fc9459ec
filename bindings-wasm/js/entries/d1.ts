import "../generated/modules/lease.js";
import "../generated/modules/records.js";

export * from "../common.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export { Election } from "../election/with-modules/machine.js";
export { D1Fence, d1 } from "../stores/record/d1.js";
export type { D1Binding, D1Statement } from "../stores/record/d1.js";
