import type { HeldLease } from "./held-lease.js";
export type Turn<Lease = HeldLease> = Lease & {
    readonly period: {
        readonly start: Date;
        readonly end: Date;
    };
    done(): Promise<boolean>;
};
