import type { Store } from "../../store.js";
import { type StoreOptions } from "../self-check.js";
import { type PostgresClient } from "./database.js";
export interface PostgresStore extends Store {
    init(): Promise<void>;
}
export declare function postgres(client: PostgresClient, options?: StoreOptions): PostgresStore;
