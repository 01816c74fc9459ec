import type { Token } from "../vocabulary.js";
import { type HttpOptions } from "./post.js";
export declare class PageBlobFence {
    constructor(blob: string, options?: HttpOptions);
    install(token: Token, signal?: AbortSignal): Promise<void>;
    write(token: Token, start: number, pages: Uint8Array<ArrayBuffer>, signal?: AbortSignal): Promise<void>;
}
