import type { Store } from "../store.js";
import type { Token } from "../vocabulary.js";
import { type EndpointUser } from "./user.js";
export interface EndpointOptions {
    authorize: (request: Request, name: string) => EndpointUser | PromiseLike<EndpointUser>;
    maxTtl?: number | undefined;
    onError?: ((error: unknown) => void) | undefined;
}
export interface LockEndpoint {
    (request: Request): Promise<Response>;
    verify(user: EndpointUser, name: string, proof: unknown): Promise<Token>;
}
export declare function lockEndpoint(store: Store, options: EndpointOptions): LockEndpoint;
