// `Election` for Redis: the state machine, and the requests for a leader's value.
import "../../generated/modules/election.js";
import "../../generated/modules/redis_leader.js";

import { Election as Class } from "../election.js";

// A bundler may skip a file that only re-exports, and with it the modules.
export const Election = Class;
export type Election = Class;
