/// <reference lib="esnext.disposable" preserve="true" />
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
    lost(): Promise<never>;
    release(): Promise<boolean>;
    [Symbol.asyncDispose](): Promise<void>;
}
