import type { HeldLease } from "../held-lease.js";
import type { LockManager } from "../lock-manager.js";
import type { Store } from "../store.js";
import { Ticket } from "./ticket.js";
export interface TicketOptions {
    signal?: AbortSignal | undefined;
}
export interface ExtendOptions extends TicketOptions {
    ttl?: number | undefined;
}
export declare function detach(lease: import("tenure").HeldLease): Promise<Ticket>;
export declare function extend(store: Store | import("tenure").LockManager, ticket: import("tenure/ticket").Ticket | string, options?: ExtendOptions): Promise<number>;
export declare function release(store: Store | import("tenure").LockManager, ticket: import("tenure/ticket").Ticket | string, { signal: caller }?: TicketOptions): Promise<boolean>;
