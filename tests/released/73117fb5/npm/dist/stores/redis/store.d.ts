import { type Closable } from "../../lifetime.js";
import type { Store } from "../../store.js";
import type { RedisClient, RedisOptions } from "./options.js";
export declare function redis(target: string | URL | RedisClient, options?: RedisOptions): Store & Closable;
