import { type Store } from "../store.js";
import { type StoreOptions } from "../stores/self-check.js";
import type { Token } from "../vocabulary.js";
import type { LockStatus } from "./holder.js";
export interface AdminOptions {
    signal?: AbortSignal | undefined;
}
export interface IdentifyOptions extends StoreOptions {
    label?: string | undefined;
}
export declare function identify<Given extends Store>(store: Given, options?: IdentifyOptions): Given;
export declare function status(store: Store, name: string, options?: AdminOptions): Promise<LockStatus>;
export declare function list(store: Store, prefix?: string, options?: AdminOptions): AsyncIterable<LockStatus>;
export declare function breakLock(store: Store, name: string, token: Token, options?: AdminOptions): Promise<boolean>;
