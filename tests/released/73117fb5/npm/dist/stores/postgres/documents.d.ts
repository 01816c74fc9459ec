import type { Token } from "../../vocabulary.js";
import { type PostgresClient } from "./database.js";
import { type PostgresJs } from "./postgres-js.js";
type Id = string | number | bigint;
export declare class PostgresDocuments<Value = string> {
    constructor(client: PostgresClient | PostgresJs, table: string, column: string);
    read(id: Id): Promise<Value>;
    load(id: Id, token: Token): Promise<Value>;
    save(id: Id, token: Token, number: number, value: Value): Promise<void>;
}
export {};
