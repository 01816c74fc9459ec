import { type ReadToken } from "../../fence.js";
import type { Token } from "../../vocabulary.js";
import { type PostgresClient } from "./database.js";
export declare class PostgresFence {
    constructor(resource: string);
    install(client: PostgresClient, token: Token): Promise<void>;
    admit(transaction: PostgresClient, token: Token): Promise<void>;
    installRead(client: PostgresClient, token: ReadToken): Promise<void>;
    admitRead(client: PostgresClient, token: ReadToken): Promise<void>;
}
