import { type Closable } from "../lifetime.js";
import { type Store } from "../store.js";
export declare function memory(): Store & Closable;
