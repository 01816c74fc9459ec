export interface FencedOptions {
    timeout?: number | undefined;
    idleTimeout?: number | undefined;
    transaction?: string | object | undefined;
}
export interface TransactionFunctions<Transaction> {
    runTransaction(work: (transaction: Transaction) => Promise<void>, options: any): PromiseLike<unknown>;
    runQuery(transaction: Transaction, text: string, values: string[]): PromiseLike<unknown>;
}
type Work<Transaction> = (transaction: Transaction) => any;
export type TransactionOf<Database> = Database extends TransactionFunctions<infer Transaction> ? Transaction : Database extends {
    $transaction(work: Work<infer Prisma>, options?: any): any;
} ? Prisma : Database extends {
    unsafe: any;
    begin(options: string, work: Work<infer PostgresJs>): any;
} ? PostgresJs : Database extends {
    selectFrom: any;
    transaction(): {
        execute(work: Work<infer Kysely>): any;
    };
} ? Kysely : Database extends {
    transaction(work: Work<infer DrizzleOrKnex>, options?: any): any;
} ? DrizzleOrKnex : PgClientOf<Database>;
type PgClientOf<Database> = Database extends {
    totalCount: number;
    connect(callback: (error: any, client: infer Pooled, done: any) => void): void;
} ? NonNullable<Pooled> : Database;
export type FencedBlock<Database, T> = (transaction: TransactionOf<Database>) => T | PromiseLike<T>;
export {};
