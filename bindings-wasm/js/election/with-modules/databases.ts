// `Election` for Redis and PostgreSQL, whose requests for a leader's value are in the lock endpoint's module.
import "../../generated/modules/election.js";
import "../../generated/modules/server.js";

import { Election as Class } from "../election.js";

// A bundler may skip a file that only re-exports, and with it the modules.
export const Election = Class;
export type Election = Class;
