import type { Store } from "../store.js";
import { type Exchange } from "./converse.js";
import { type HttpOptions } from "./post.js";
export declare function azureBlob(container: string, options?: HttpOptions): Store;
export declare function overHttp(address: string, options: HttpOptions, signal: AbortSignal | undefined, pages?: Uint8Array<ArrayBuffer>): Exchange;
