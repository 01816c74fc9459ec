/// <reference lib="esnext.disposable" preserve="true" />
import type { ReadToken } from "./fence.js";
import type { FencedBlock, FencedOptions } from "./fenced/types.js";
import type { Token } from "./vocabulary.js";
export declare abstract class LeaseGroup implements AsyncDisposable {
    get signal(): AbortSignal;
    check(): void;
    fenced<Database extends object, T>(database: Database, block: FencedBlock<Database, T>): Promise<T>;
    fenced<Database extends object, T>(database: Database, options: FencedOptions, block: FencedBlock<Database, T>): Promise<T>;
    lost(): Promise<never>;
    release(): Promise<boolean>;
    [Symbol.asyncDispose](): Promise<void>;
}
export declare class ReadLease extends LeaseGroup {
    readonly mode = "shared";
    readonly name: string;
    get readToken(): ReadToken;
}
export declare class Permit extends LeaseGroup {
    readonly mode = "shared";
    readonly name: string;
    readonly slot: number;
    get token(): Token;
    get readToken(): ReadToken | undefined;
}
export declare class MultiLease extends LeaseGroup {
    readonly holdings: readonly Holding[];
    get(name: string): Holding;
}
export declare class Holding {
    readonly name: string;
    readonly slot: number | undefined;
    get token(): Token;
    get readToken(): ReadToken | undefined;
}
