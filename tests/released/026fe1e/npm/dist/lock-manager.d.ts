import type { HeldLease } from "./held-lease.js";
import { MultiLease, Permit, ReadLease } from "./lease-group.js";
import type { LockMember, LockOptions, ManagerOptions, MultiOptions, RequestOptions } from "./options.js";
import { type Turn } from "./period.js";
import type { Store } from "./store.js";
type IfAvailable = LockOptions & {
    ifAvailable: true;
};
type Waiting = LockOptions & {
    ifAvailable?: false | undefined;
};
type Callback<Lease, T> = (lease: Lease) => T | PromiseLike<T>;
type Members = Iterable<string | LockMember>;
type Mode = "exclusive" | "shared";
type Periodic = {
    oncePer: number;
} | {
    atLeast: number;
};
type Extended = RequestOptions & (Periodic | {
    mode: "shared";
} | {
    limit: number;
} | {
    atMost: number;
});
type OrBusy<Options> = "ifAvailable" extends keyof Options ? true extends Options["ifAvailable"] ? null : never : never;
export type Granted<Options> = Options extends Periodic ? Turn | null : (Options extends {
    limit: number;
} ? Permit : Options extends {
    mode: "shared";
} ? ReadLease : HeldLease) | OrBusy<Options>;
export interface LockManagerSnapshot<Modes extends Mode = "exclusive"> {
    held: LockInfo<Modes>[];
    pending: LockInfo<Modes>[];
}
export interface LockInfo<Modes extends Mode = "exclusive"> {
    name: string;
    mode: Modes;
    readonly clientId?: string;
}
export interface Guarantees {
    readonly sharing: "none" | "turnstile" | "queued";
    readonly fences: boolean;
}
export declare class LockManager {
    constructor(store: Store | string | URL, options?: ManagerOptions);
    get guarantees(): Guarantees;
    request<T>(name: string, callback: Callback<HeldLease, T>): Promise<T>;
    request<T, const Options extends Extended>(name: string, options: Options, callback: Callback<Granted<Options>, T>): Promise<T>;
    request<T>(name: string, options: IfAvailable, callback: Callback<HeldLease | null, T>): Promise<T>;
    request<T>(name: string, options: Waiting, callback: Callback<HeldLease, T>): Promise<T>;
    request<T>(name: string, options: LockOptions, callback: Callback<HeldLease | null, T>): Promise<T>;
    requestAll<T>(names: Members, callback: Callback<MultiLease, T>): Promise<T>;
    requestAll<T, const Options extends MultiOptions = MultiOptions & Waiting>(names: Members, options: Options, callback: Callback<MultiLease | OrBusy<Options>, T>): Promise<T>;
    acquire<const Options extends Extended>(name: string, options: Options): Promise<Granted<Options>>;
    acquire(name: string, options: IfAvailable): Promise<HeldLease | null>;
    acquire(name: string, options?: Waiting): Promise<HeldLease>;
    acquire(name: string, options?: LockOptions): Promise<HeldLease | null>;
    acquireAll(names: Members): Promise<MultiLease>;
    acquireAll<const Options extends MultiOptions>(names: Members, options: Options | undefined): Promise<MultiLease | OrBusy<Options>>;
    query<Modes extends Mode = "exclusive">(): Promise<LockManagerSnapshot<Modes>>;
}
export {};
