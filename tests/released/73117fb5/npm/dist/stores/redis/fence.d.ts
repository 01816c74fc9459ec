import { type ReadToken } from "../../fence.js";
import type { Store } from "../../store.js";
import type { Token } from "../../vocabulary.js";
import type { RedisClient } from "./options.js";
export declare class RedisFence {
    constructor(redis: Store | RedisClient | string, resource: string);
    get key(): string;
    install(token: Token, signal?: AbortSignal): Promise<void>;
    write(token: Token, key: string, value: string | Uint8Array, signal?: AbortSignal): Promise<void>;
    installRead(token: ReadToken, signal?: AbortSignal): Promise<void>;
    admitRead(token: ReadToken, signal?: AbortSignal): Promise<void>;
    read(token: ReadToken, key: string, signal?: AbortSignal): Promise<string | null>;
}
