import type { Subscribable } from "./observable.js";
import type { EditingOptions, EditingState, EditingTurn } from "./types.js";
export interface DraftOptions<Value> extends Omit<EditingOptions<Value>, "load"> {
    load: (request: {
        proof?: string;
    }, init: RequestInit) => Value | Response | PromiseLike<Value | Response>;
    save: (request: DraftSave<Value>, init: RequestInit) => PromiseLike<object | true>;
    storageKey?: string | undefined;
}
export interface DraftSave<Value> {
    proof: string;
    number: number;
    value: Value;
    last: boolean;
}
export interface DraftState<Value> extends Omit<EditingState<Value>, "loaded"> {
    readonly value: Value | undefined;
    readonly unsaved: boolean;
    readonly conflict: {
        readonly value: Value;
    } | undefined;
    readonly saveError: Error | undefined;
}
export interface EditingDraft<Value = string> extends Subscribable<DraftState<Value>>, Pick<EditingTurn, "edit" | "takeOver"> {
    readonly change: (value: Value) => void;
    readonly resolve: (value: Value, seen?: {
        readonly value: Value;
    }) => void;
    readonly done: () => Promise<void>;
}
