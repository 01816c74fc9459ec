import { StoreError, type StoreErrorKind } from "../errors.js";
export declare function permanent(kind: StoreErrorKind, message: string): StoreError;
export declare function timedOut(server: string, sent: boolean): StoreError;
export declare function networkError(server: string, error: unknown, sent: boolean, secrets: string[]): StoreError;
export interface ServerError {
    kind: StoreErrorKind;
    code: string | undefined;
    text: string;
    status?: number;
}
export declare function withServerError(error: unknown, said: ServerError | undefined, secrets: string[]): unknown;
export declare function spacesNote(password?: string): string;
export declare function isDenied(error: unknown): boolean;
export declare function naming(error: unknown, keys: readonly string[]): unknown;
export declare function deniesAccess(status: number | undefined): boolean;
export declare function httpDenial(status: number): StoreError;
export declare function httpKind(status: number): StoreErrorKind;
export declare function kindOf(text: string, patterns: Partial<Record<StoreErrorKind, RegExp>>): StoreErrorKind;
export declare function serverText(text: string, secrets: string[]): string;
