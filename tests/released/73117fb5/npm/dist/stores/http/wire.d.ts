import type { Failure } from "../../vocabulary.js";
export declare const VERSION = 1;
export declare const MAX_NAMES = 100;
export type WireRequest = {
    kind: "acquire";
    nonce: string;
    ttl: number;
} | {
    kind: "renew";
    nonce: string;
    token: string;
    ttl: number;
} | {
    kind: "release";
    nonce: string;
} | {
    kind: "publish";
    nonce: string;
    token: string;
    edition: number;
    value: string;
} | {
    kind: "observe";
} | {
    kind: "takeOver";
    nonce: string;
    ttl: number;
    grant: string;
    token: string;
}
 | {
    kind: "list";
    names: string[];
};
export type WireLock = {
    state: "denied" | "free";
} | {
    state: "held";
    value?: string | undefined;
    own?: true | undefined;
    grant?: string | undefined;
    token?: string | undefined;
};
export type WireReply = {
    kind: "granted";
    token: string;
    ttl: number;
} | {
    kind: "renewed";
    ttl: number;
} | {
    kind: "leader";
    grant: string;
    token: string;
    edition: number;
    value: string;
    remaining?: number | undefined;
} | {
    kind: "listed";
    locks: WireLock[];
} | {
    kind: "busy" | "gone" | "released" | "published" | "nobody";
};
export interface WireError {
    kind: "error";
    code: string;
    message: string;
    failure: Failure["kind"];
    permanent: boolean;
}
