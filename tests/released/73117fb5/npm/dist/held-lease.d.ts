/// <reference lib="esnext.disposable" preserve="true" />
import type { FencedBlock, FencedOptions } from "./fenced/types.js";
import type { Event, Token } from "./vocabulary.js";
export type TokenWentBack = Omit<Extract<Event, {
    kind: "tokenWentBack";
}>, "kind">;
export declare class HeldLease implements AsyncDisposable {
    readonly name: string;
    readonly tokenWentBack: TokenWentBack | undefined;
    readonly mode = "exclusive";
    get token(): Token;
    get signal(): AbortSignal;
    check(): void;
    fenced<Database extends object, T>(database: Database, block: FencedBlock<Database, T>): Promise<T>;
    fenced<Database extends object, T>(database: Database, options: FencedOptions, block: FencedBlock<Database, T>): Promise<T>;
    lost(): Promise<never>;
    release(): Promise<boolean>;
    [Symbol.asyncDispose](): Promise<void>;
}
