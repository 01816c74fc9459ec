import type { LockManager } from "../lock-manager.js";
import type { Store } from "../store.js";
export declare function lose(store: Store | import("tenure").LockManager, name: string): boolean;
