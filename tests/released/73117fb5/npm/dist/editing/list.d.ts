import type { HttpStore } from "../stores/http/store.js";
import { type Subscribable } from "./observable.js";
import type { EditorListOptions, EditorListState } from "./types.js";
export declare function editorList(store: HttpStore, names: readonly string[], options?: EditorListOptions): Subscribable<EditorListState>;
