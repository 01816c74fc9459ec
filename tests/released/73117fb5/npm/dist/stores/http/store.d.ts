import { type Closable } from "../../lifetime.js";
import type { Store } from "../../store.js";
import type { Token } from "../../vocabulary.js";
import { type HttpStoreOptions } from "./exchange.js";
export interface HttpStore extends Store {
    proof(lease: {
        readonly name: string;
        readonly token: Token;
    }): string;
}
export declare function http(url: string | URL, options?: HttpStoreOptions): HttpStore & Closable;
