import { type Closable } from "../lifetime.js";
import type { Store } from "../store.js";
import { type Exchange } from "./converse.js";
import { type HttpOptions } from "./post.js";
export declare function azureBlob(container: string, options?: HttpOptions): Store & Closable;
export declare function overHttp(address: string, options: HttpOptions, signal: AbortSignal | undefined, pages?: Uint8Array<ArrayBuffer>): Exchange;
