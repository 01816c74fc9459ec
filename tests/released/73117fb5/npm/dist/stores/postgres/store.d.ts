import { type Closable } from "../../lifetime.js";
import type { Store } from "../../store.js";
import { type StoreOptions } from "../self-check.js";
import { type PostgresClient } from "./database.js";
import { type PostgresJs } from "./postgres-js.js";
export interface PostgresStore extends Store {
    init(): Promise<void>;
}
export declare function postgres(client: PostgresClient | PostgresJs, options?: StoreOptions): PostgresStore & Closable;
