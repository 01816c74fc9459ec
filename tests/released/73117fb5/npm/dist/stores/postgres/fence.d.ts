import { type ReadToken } from "../../fence.js";
import type { Token } from "../../vocabulary.js";
import { type PostgresClient } from "./database.js";
import type { PostgresJs } from "./postgres-js.js";
export declare class PostgresFence {
    constructor(resource: string);
    install(client: PostgresClient | PostgresJs, token: Token): Promise<void>;
    admit(transaction: PostgresClient | PostgresJs, token: Token): Promise<void>;
    installRead(client: PostgresClient | PostgresJs, token: ReadToken): Promise<void>;
    admitRead(client: PostgresClient | PostgresJs, token: ReadToken): Promise<void>;
}
