import type { HttpStore } from "../stores/http/store.js";
import type { EditingOptions, EditingTurn } from "./types.js";
export declare function editingTurn<Loaded>(store: HttpStore, name: string, options: EditingOptions<Loaded>): EditingTurn<Loaded>;
