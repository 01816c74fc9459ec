import type { Store } from "../store.js";
export type Outcome<T = unknown> = {
    readonly ok: true;
    readonly kind: "returned";
    readonly value: T;
    readonly error?: undefined;
} | {
    readonly ok: false;
    readonly kind: ErrorKind;
    readonly value?: undefined;
    readonly error: unknown;
};
export type ErrorKind = "stale_token" | "lease_lost" | "fence_timeout";
export interface Report {
    readonly schedules: number;
    readonly blocked: number;
}
export interface ExploreOptions<T = unknown, R = T> {
    setup: () => unknown;
    work: (store: Store) => T | PromiseLike<T>;
    check: (paused: Outcome<T>, rival: Outcome<R>) => unknown;
    rival?: ((store: Store) => R | PromiseLike<R>) | undefined;
    isBlocked?: (() => boolean | PromiseLike<boolean>) | undefined;
    blockedAfter?: number | undefined;
    replay?: string | undefined;
    maxSchedules?: number | undefined;
    timeout?: number | undefined;
}
