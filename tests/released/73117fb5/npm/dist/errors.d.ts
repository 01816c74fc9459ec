import type { DenyReason, Failure, LossReason } from "./vocabulary.js";
export type EndReason = LossReason | "released" | "broken";
export declare class LeaseLostError extends Error {
    readonly lock: string;
    readonly reason: EndReason;
    readonly name = "LeaseLostError";
    constructor(lock: string, reason: EndReason, options?: {
        cause?: unknown;
    });
}
export declare class TimeLimitError extends LeaseLostError {
    readonly atMost: number;
    constructor(lock: string, atMost: number);
}
export declare class LeaseDeniedError extends Error {
    readonly lock: string;
    readonly reason: DenyReason["kind"];
    readonly name = "LeaseDeniedError";
    constructor(lock: string, reason: DenyReason["kind"], options?: {
        cause?: unknown;
    });
}
export type StoreErrorKind = "unreachable" | "tls" | "authentication" | "permission" | "not_initialised" | "unsafe_settings" | "invalid_address" | "overloaded" | "other";
export declare class StoreError extends Error {
    readonly failure: Failure;
    readonly name = "StoreError";
    readonly kind: StoreErrorKind;
    readonly code: string | undefined;
    constructor(failure: Failure, message: string, options?: {
        cause?: unknown;
        kind?: StoreErrorKind | undefined;
        code?: string | undefined;
    });
}
