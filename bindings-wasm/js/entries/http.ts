import "../generated/modules/election.js";

export * from "../common.js";
export type { DraftOptions, DraftSave, DraftState, EditingDraft } from "../editing/draft-types.js";
export { editingDraft } from "../editing/draft.js";
export { editorList } from "../editing/list.js";
export type { Subscribable } from "../editing/observable.js";
export { editingTurn } from "../editing/turn.js";
export type {
  EditingOptions,
  EditingState,
  EditingTurn,
  Editor,
  EditorListOptions,
  EditorListState,
} from "../editing/types.js";
export { Election } from "../election/election.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export type { HttpStoreOptions } from "../stores/http/exchange.js";
export { http } from "../stores/http/store.js";
export type { HttpStore } from "../stores/http/store.js";
export type { HttpOptions } from "../stores/post.js";
