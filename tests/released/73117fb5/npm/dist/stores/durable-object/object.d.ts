export interface ObjectStorage {
    get(key: string): Promise<unknown>;
    put(key: string, value: unknown): Promise<void>;
}
export interface ObjectState {
    storage: ObjectStorage;
    acceptWebSocket(socket: any): void;
    getWebSockets(): {
        send(message: string): void;
    }[];
}
export declare class LockObject {
    readonly __DURABLE_OBJECT_BRAND: never;
    constructor(state: ObjectState, _env?: unknown);
    fetch(request: Request): Promise<Response>;
    webSocketMessage(): void;
    webSocketClose(socket: {
        close(code: number): void;
    }): void;
}
