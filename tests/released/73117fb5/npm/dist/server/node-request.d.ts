interface Additions {
    readonly body?: unknown;
    readonly originalUrl?: string | undefined;
    readonly protocol?: string | undefined;
}
export interface NodeRequest extends Additions, AsyncIterable<Uint8Array | string> {
    readonly method?: string | undefined;
    readonly url?: string | undefined;
    readonly headers: Readonly<Record<string, string | string[] | undefined>>;
    readonly httpVersionMajor: number;
    readonly complete: boolean;
    readonly readableEnded: boolean;
    readonly socket: unknown;
    readonly stream?: {
        readonly destroyed: boolean;
        readonly writableFinished?: boolean;
        close?(): void;
    };
}
export interface WrappedRequest extends Additions {
    readonly raw: NodeRequest;
}
export declare function toRequest(req: Additions, raw: NodeRequest): Request | Response;
export {};
