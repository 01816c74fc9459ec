import { StoreError } from "../errors.js";
export interface StoreOptions {
    onWarning?: ((message: string) => void) | undefined;
}
export type Warn = (message: string) => void;
export declare function warner({ onWarning }: StoreOptions): Warn;
export declare function storeWarner(options: StoreOptions, known: string[]): Warn;
export declare function isTemporary(status: number): boolean;
export interface Findings {
    concerns: string;
    failedWith?: number | undefined;
}
type Run = (signal: AbortSignal) => Promise<Findings>;
export declare function outlastingFailover(error: unknown): unknown;
export declare class SelfCheck {
    constructor(warn: Warn, connectTimeout: number);
    hasPassed(connection?: object): boolean;
    connecting<T>(waiting: Promise<T>, signal: AbortSignal): Promise<T>;
    ensure(signal: AbortSignal | undefined, run: Run, connection?: object, spent?: number): Promise<void>;
}
export declare function checkFailed(status: number): StoreError;
export declare function unlessAborted<T>(signal: AbortSignal, late: () => unknown, awaited: Promise<T>): Promise<T>;
export {};
