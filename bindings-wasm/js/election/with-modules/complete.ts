// `Election` for etcd, Azure Blob Storage and RedLock, whose elections are only in the complete module.
import "../../generated/modules/tenure.js";

import { Election as Class } from "../election.js";

// A bundler may skip a file that only re-exports, and with it the modules.
export const Election = Class;
export type Election = Class;
