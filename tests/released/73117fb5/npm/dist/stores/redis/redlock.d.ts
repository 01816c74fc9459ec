import { type Closable } from "../../lifetime.js";
import type { Store } from "../../store.js";
import type { RedisClient, RedisOptions } from "./options.js";
export type RedlockOptions = Omit<RedisOptions, "queue" | "tokens">;
export declare function redlock(nodes: readonly (string | URL | RedisClient)[], options?: RedlockOptions): Store & Closable;
