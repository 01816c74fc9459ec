import { type Closable } from "../lifetime.js";
import type { Store } from "../store.js";
import { type HttpOptions } from "./post.js";
export declare function etcd(url: string, options?: HttpOptions): Store & Closable;
