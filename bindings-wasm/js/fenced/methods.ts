import type { FencedMethods } from "../lease/hook.js";
import { fencedOfLease } from "./of-lease.js";
import { fencedOfManager } from "./of-manager.js";

/** What an entry point with PostgreSQL passes to `provideFenced`. @internal */
export const FENCED_METHODS: FencedMethods = { ofLease: fencedOfLease, ofManager: fencedOfManager };
