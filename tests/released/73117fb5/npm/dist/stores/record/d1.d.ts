import type { Closable } from "../../lifetime.js";
import type { Store } from "../../store.js";
import type { Token } from "../../vocabulary.js";
export interface D1Binding<Statement extends D1Statement = D1Statement, Result = unknown> {
    prepare(query: string): Statement;
    batch(statements: Statement[]): Promise<Result[]>;
}
export interface D1Statement {
    bind(...values: unknown[]): this;
    first(): Promise<unknown>;
}
export declare function d1(database: D1Binding): Store & Closable;
export declare class D1Fence<Statement extends D1Statement = D1Statement, Result = unknown> {
    constructor(database: D1Binding<Statement, Result>, resource: string);
    install(token: Token): Promise<void>;
    batch(token: Token, statements: Statement[]): Promise<Result[]>;
}
