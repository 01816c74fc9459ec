import type { Store } from "../store.js";
import { type HttpOptions } from "./post.js";
export declare function etcd(url: string, options?: HttpOptions): Store;
