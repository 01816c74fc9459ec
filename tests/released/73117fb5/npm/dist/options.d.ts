export interface ErrorContext {
    lock: string;
    request: string;
}
export interface LeaseOptions {
    ttl?: number | undefined;
    grace?: number | undefined;
    onError?: ((error: Error, context: ErrorContext) => void) | undefined;
}
export interface ManagerOptions extends LeaseOptions {
    onWarning?: ((message: string) => void) | undefined;
}
export interface LockOptions extends LeaseOptions {
    signal?: AbortSignal | undefined;
    ifAvailable?: boolean | undefined;
    mode?: "exclusive" | undefined;
    steal?: false | undefined;
}
export interface ModeOptions {
    mode?: "exclusive" | "shared" | undefined;
    limit?: number | undefined;
    slotsOnly?: boolean | undefined;
}
export interface LockMember extends ModeOptions {
    name: string;
}
export interface PeriodBounds {
    start: Date | number;
    end: Date | number;
}
export interface PeriodOptions {
    oncePer?: number | undefined;
    offset?: number | undefined;
    period?: PeriodBounds | undefined;
    noRetry?: boolean | undefined;
    atLeast?: number | undefined;
    due?: Date | number | undefined;
}
export interface MultiOptions extends Omit<LockOptions, "mode"> {
    atMost?: number | undefined;
}
export interface RequestOptions extends MultiOptions, ModeOptions, PeriodOptions {
}
