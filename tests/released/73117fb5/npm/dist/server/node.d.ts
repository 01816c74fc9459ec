import { type NodeRequest, type WrappedRequest } from "./node-request.js";
interface NodeResponse {
    statusCode: number;
    readonly headersSent: boolean;
    getHeader(name: string): unknown;
    setHeader(name: string, value: string): unknown;
    end(body: string): unknown;
}
interface WrappedResponse {
    statusCode: number;
    readonly raw: NodeResponse;
    getHeader(name: string): unknown;
    header(name: string, value: string): unknown;
    send(body: string): unknown;
}
export declare function serveLocks(locks: (request: Request) => Response | PromiseLike<Response>, req: NodeRequest | WrappedRequest, res: NodeResponse | WrappedResponse): Promise<void>;
export {};
