/// <reference lib="esnext.disposable" preserve="true" />
import type { HeldLease } from "./held-lease.js";
import type { LeaseOptions, ManagerOptions } from "./options.js";
import type { Store } from "./store.js";
import type { Token } from "./vocabulary.js";
export interface Leader {
    token: Token;
    value: string;
}
export type Leadership = HeldLease & {
    proclaim(value: string): void;
};
export interface CampaignOptions extends LeaseOptions {
    signal?: AbortSignal | undefined;
    atMost?: number | undefined;
}
type Callback<T> = (leadership: Leadership) => T | PromiseLike<T>;
export declare class Election implements AsyncDisposable {
    readonly name: string;
    constructor(store: Store | string | URL, name: string, options?: ManagerOptions);
    campaign<T>(value: string, callback: Callback<T>): Promise<T>;
    campaign<T>(value: string, options: CampaignOptions, callback: Callback<T>): Promise<T>;
    leader(): Promise<Leader | null>;
    leaders(options?: {
        signal?: AbortSignal | undefined;
    }): AsyncGenerator<Leader | null, never, void>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
export {};
