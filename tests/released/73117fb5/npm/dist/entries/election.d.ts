import "../generated/modules/tenure.js";
export { Election } from "../election.js";
export type { CampaignOptions, Leader, Leadership } from "../election.js";
