export interface PostgresClient {
    query(text: string, values?: any[]): PromiseLike<{
        rows: any[];
    }>;
}
