export interface PostgresJs {
    unsafe(text: string, values?: any[]): PromiseLike<unknown>;
}
