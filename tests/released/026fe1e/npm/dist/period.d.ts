import type { HeldLease } from "./held-lease.js";
export type Turn = HeldLease & {
    done(): Promise<boolean>;
};
