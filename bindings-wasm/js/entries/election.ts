import "../generated/modules/tenure.js";

import { acceptUrls } from "../arguments.js";
import { fenced } from "../fenced/call.js";
import { provideFenced } from "../fenced/hook.js";
import { storeFromUrl } from "../stores/url.js";

acceptUrls(storeFromUrl);
provideFenced(fenced);

export { Election } from "../election.js";
export type { CampaignOptions, Leader, Leadership } from "../election.js";
