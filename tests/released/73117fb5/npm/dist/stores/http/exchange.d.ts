import { type HttpOptions } from "../post.js";
import { type WireReply, type WireRequest } from "./wire.js";
export interface HttpStoreOptions extends HttpOptions {
    credentials?: "omit" | "same-origin" | "include" | undefined;
}
export declare function exchange(url: string, name: string, request: WireRequest, signal: AbortSignal, options: HttpStoreOptions): Promise<WireReply>;
