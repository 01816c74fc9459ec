import type { Token } from "../../vocabulary.js";
import type { ObjectStorage } from "./object.js";
export declare class DurableObjectFence {
    constructor(storage: ObjectStorage, resource: string);
    install(token: Token): Promise<void>;
    write<T>(token: Token, callback: () => T | PromiseLike<T>): Promise<T>;
}
