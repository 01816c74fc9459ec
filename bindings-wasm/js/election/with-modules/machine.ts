// `Election` for a store that can already publish and read a leader's value, and so needs only the state machine.
import "../../generated/modules/election.js";

import { Election as Class } from "../election.js";

// A bundler may skip a file that only re-exports, and with it the modules.
export const Election = Class;
export type Election = Class;
