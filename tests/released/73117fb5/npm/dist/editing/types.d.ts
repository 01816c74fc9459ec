import type { Subscribable } from "./observable.js";
export interface Editor {
    readonly value: string | undefined;
    readonly own: boolean;
    readonly canTakeOver: boolean;
}
export interface EditorListOptions {
    pollInterval?: number | undefined;
}
export interface EditorListState {
    readonly editors: Readonly<Record<string, Editor | null | undefined>>;
    readonly pollError: Error | undefined;
}
export interface EditingOptions<Loaded> extends EditorListOptions {
    load: (proof: string, signal: AbortSignal) => Loaded | PromiseLike<Loaded>;
    ttl?: number | undefined;
    idleTimeout?: number | undefined;
    idleWarning?: number | undefined;
    saveTimeout?: number | undefined;
}
export interface EditingState<Loaded> {
    readonly status: "viewing" | "acquiring" | "loading" | "editing" | "ending";
    readonly editor: Editor | null | undefined;
    readonly loaded: Loaded | undefined;
    readonly idle: boolean;
    readonly reason: "done" | "idle" | "hidden" | "busy" | "lost" | "failed" | undefined;
    readonly error: Error | undefined;
    readonly pollError: Error | undefined;
}
export interface EditingTurn<Loaded = unknown> extends Subscribable<EditingState<Loaded>> {
    readonly edit: () => Promise<boolean>;
    readonly takeOver: {
        (seen: Editor): Promise<boolean>;
        (): Promise<boolean>;
    };
    readonly save: <T>(write: (proof: string, number: number) => T | PromiseLike<T>) => Promise<T>;
    readonly touch: () => void;
    readonly done: () => Promise<void>;
}
