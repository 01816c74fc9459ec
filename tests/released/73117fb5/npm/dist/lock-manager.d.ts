/// <reference lib="esnext.disposable" preserve="true" />
import type { HeldLease } from "./held-lease.js";
import { MultiLease, Permit, ReadLease } from "./lease-group.js";
import type { LockMember, LockOptions, ManagerOptions, ModeOptions, MultiOptions, PeriodBounds, PeriodOptions, RequestOptions } from "./options.js";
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
} | {
    period: PeriodBounds;
};
type MultiJob = MultiOptions & PeriodOptions & Periodic;
type Extended = RequestOptions & (Periodic | {
    mode: "shared";
} | {
    limit: number;
} | {
    atMost: number;
});
type OrBusy<Options> = "ifAvailable" extends keyof Options ? true extends Options["ifAvailable"] ? null : never : never;
type Option<Options, Name> = Name extends keyof Options ? Options[Name] : undefined;
type IfAny<Options, Names, Lease> = [Option<Options, Names>] extends [undefined] ? never : Lease;
type OrTurn<Options, Lease> = IfAny<Options, "oncePer" | "atLeast" | "period", Turn<Lease> | null>;
type ByMode<Given> = Given extends "shared" ? ReadLease : HeldLease;
type MayExtend<Options> = [keyof Options & (keyof ModeOptions | keyof PeriodOptions | "atMost")] extends [never] ? never : unknown;
export type Granted<Options> = Options extends Periodic ? Turn | null : (Options extends {
    limit: number;
} ? Permit : IfAny<Options, "limit", Permit> | ByMode<Option<Options, "mode">>) | OrTurn<Options, HeldLease> | OrBusy<Options>;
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
export declare class LockManager implements AsyncDisposable {
    constructor(store: Store | string | URL, options?: ManagerOptions);
    get guarantees(): Guarantees;
    request<T>(name: string, callback: Callback<HeldLease, T>): Promise<T>;
    request<T, const Options extends Extended>(name: string, options: Options, callback: Callback<Granted<Options>, T>): Promise<T>;
    request<T, const Options extends RequestOptions>(name: string, options: Options & MayExtend<Options>, callback: Callback<Granted<Options>, T>): Promise<T>;
    request<T>(name: string, options: IfAvailable, callback: Callback<HeldLease | null, T>): Promise<T>;
    request<T>(name: string, options: Waiting, callback: Callback<HeldLease, T>): Promise<T>;
    request<T>(name: string, options: LockOptions, callback: Callback<HeldLease | null, T>): Promise<T>;
    requestAll<T>(names: Members, callback: Callback<MultiLease, T>): Promise<T>;
    requestAll<T>(names: Members, options: MultiJob, callback: Callback<Turn<MultiLease> | null, T>): Promise<T>;
    requestAll<T, const Options extends MultiOptions & PeriodOptions = MultiOptions & Waiting>(names: Members, options: Options, callback: Callback<MultiLease | OrTurn<Options, MultiLease> | OrBusy<Options>, T>): Promise<T>;
    acquire<const Options extends Extended>(name: string, options: Options): Promise<Granted<Options>>;
    acquire<const Options extends RequestOptions>(name: string, options: Options & MayExtend<Options>): Promise<Granted<Options>>;
    acquire(name: string, options: IfAvailable): Promise<HeldLease | null>;
    acquire(name: string, options?: Waiting): Promise<HeldLease>;
    acquire(name: string, options?: LockOptions): Promise<HeldLease | null>;
    acquireAll(names: Members): Promise<MultiLease>;
    acquireAll(names: Members, options: MultiJob): Promise<Turn<MultiLease> | null>;
    acquireAll<const Options extends MultiOptions & PeriodOptions>(names: Members, options: Options | undefined): Promise<MultiLease | OrTurn<Options, MultiLease> | OrBusy<Options>>;
    query<Modes extends Mode = "exclusive">(): Promise<LockManagerSnapshot<Modes>>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
export {};
