import type { Store } from "../store.js";
import type { Token } from "../vocabulary.js";
import { type EndpointUser, type User } from "./user.js";
export interface EndpointOptions {
    authorize(this: void, request: Request, name: string, observing?: boolean): EndpointUser | PromiseLike<EndpointUser>;
    allowTakeOver?: ((user: User, holder: User, name: string, request: Request) => boolean | PromiseLike<boolean>) | undefined;
    maxTtl?: number | undefined;
    origins?: readonly string[] | undefined;
    onError?: ((error: unknown) => void) | undefined;
}
export interface LockEndpoint {
    (request: Request): Promise<Response>;
    verify(user: EndpointUser, name: string, proof: unknown): Promise<Token>;
}
type Releasing = {
    release(user: EndpointUser, name: string, proof: unknown): Promise<void>;
};
export declare function lockEndpoint(store: Store, options: EndpointOptions): LockEndpoint & Releasing;
export {};
