import { type ServerError } from "./failures.js";
import type { StoreOptions } from "./self-check.js";
export interface HttpOptions extends StoreOptions {
    headers?: Record<string, string>;
    fetch?: typeof globalThis.fetch;
}
export declare function httpAddress(url: string, { headers }: HttpOptions, others?: string): URL;
export declare function post(url: string, json: Uint8Array | string, signal: AbortSignal, options: HttpOptions): Promise<Response>;
export declare function send(url: string, request: RequestInit & {
    headers: Record<string, string>;
}, { headers, fetch }: HttpOptions): Promise<Response>;
export declare function httpSecrets(url: string, { headers }: HttpOptions): string[];
export declare function explained<T>(url: string, options: HttpOptions, read: (response: Response, body: string) => ServerError, operation: (options: HttpOptions) => Promise<T>): Promise<T>;
