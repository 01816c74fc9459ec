import type { Token } from "./vocabulary.js";
export type ReadToken = bigint;
export declare class StaleTokenError extends Error {
    readonly offered: Token;
    readonly highest: Token;
    readonly name = "StaleTokenError";
    constructor(offered: Token, highest: Token, 
    advice?: string);
}
export declare class OutOfOrderError extends Error {
    readonly offered: bigint;
    readonly last: bigint;
    readonly name = "OutOfOrderError";
    constructor(offered: bigint, last: bigint);
}
export declare class Fence {
    constructor(highest?: Token);
    get highest(): Token | undefined;
    install(token: Token): void;
    admit(token: Token, write?: bigint): void;
}
export interface ReadNote {
    at: Token;
    written: Token | undefined;
}
export declare class SharedFence {
    constructor(highest?: Token, note?: ReadNote);
    get highest(): Token | undefined;
    get note(): ReadNote | undefined;
    install(token: Token): void;
    admit(token: Token): void;
    installRead(token: ReadToken): void;
    admitRead(token: ReadToken): void;
}
export declare class FenceMap<Key> {
    readonly capacity: number;
    constructor(capacity: number);
    get size(): number;
    highest(key: Key): Token | undefined;
    install(key: Key, token: Token): void;
    admit(key: Key, token: Token, write?: bigint): void;
    delete(key: Key): boolean;
}
