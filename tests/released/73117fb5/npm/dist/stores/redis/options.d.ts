import type { HttpOptions } from "../post.js";
export interface TlsOptions {
    ca?: string | Uint8Array | (string | Uint8Array)[] | undefined;
    cert?: string | Uint8Array | undefined;
    key?: string | Uint8Array | undefined;
    passphrase?: string | undefined;
    servername?: string | undefined;
}
export interface KeyOptions {
    prefix?: string | undefined;
    queue?: "fair" | undefined;
    tokens?: "counter" | "clock" | undefined;
}
export interface RedisOptions extends HttpOptions, KeyOptions {
    token?: string;
    tls?: TlsOptions | undefined;
}
export interface RedisClient {
    sendCommand(...args: any[]): unknown;
}
