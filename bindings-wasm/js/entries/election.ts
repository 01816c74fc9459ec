import "../generated/modules/tenure.js";

import { acceptUrls } from "../arguments.js";
import { storeFromUrl } from "../stores/url.js";

acceptUrls(storeFromUrl);

export { Election } from "../election.js";
export type { CampaignOptions, Leader, Leadership } from "../election.js";
