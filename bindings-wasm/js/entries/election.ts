import "../generated/modules/tenure.js";

import { skipDeferredModules } from "../election/deferred-modules.js";
import { acceptUrls } from "../lease/arguments.js";
import { provideFenced } from "../lease/hook.js";
import { FENCED_METHODS } from "../fenced/methods.js";
import { storeFromUrl } from "../stores/url.js";

acceptUrls(storeFromUrl);
provideFenced(FENCED_METHODS);
skipDeferredModules();

export { Election } from "../election/election.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
