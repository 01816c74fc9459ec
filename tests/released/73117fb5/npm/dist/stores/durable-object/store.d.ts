import { type Closable } from "../../lifetime.js";
import type { Store } from "../../store.js";
export interface ObjectNamespace {
    idFromName(name: string): unknown;
    get(id: any): {
        fetch(url: string, init?: any): Promise<any>;
    };
}
export declare function durableObject(namespace: ObjectNamespace): Store & Closable;
