import type { Closable } from "../../lifetime.js";
import type { Store } from "../../store.js";
import type { Token } from "../../vocabulary.js";
export interface R2Binding {
    get(key: string): Promise<{
        httpEtag: string;
        uploaded: Date;
        arrayBuffer(): Promise<ArrayBuffer>;
    } | null>;
    head(key: string): Promise<unknown>;
    put(key: string, value: any, options: {
        onlyIf: any;
    }): Promise<{
        httpEtag: string;
    } | null>;
}
export interface R2Options {
    prefix?: string | undefined;
}
export declare function r2(bucket: R2Binding, { prefix }?: R2Options): Store & Closable;
export declare class R2Fence {
    constructor(bucket: R2Binding, key: string);
    install(token: Token): Promise<Uint8Array>;
    change(token: Token, change: (data: Uint8Array) => Uint8Array | string): Promise<Uint8Array>;
}
