import type { HttpStore } from "../stores/http/store.js";
import type { DraftOptions, EditingDraft } from "./draft-types.js";
type LoadsResponse = {
    load: (request: {
        proof?: string;
    }, init: RequestInit) => Response | PromiseLike<Response>;
};
export declare function editingDraft<Value = string>(store: HttpStore, name: string, options: Omit<DraftOptions<Value>, "load"> & LoadsResponse): EditingDraft<Value>;
export declare function editingDraft<Value = string>(store: HttpStore, name: string, options: DraftOptions<Value>): EditingDraft<Value>;
export {};
