// The public types of `editingDraft`.
import type { Subscribable } from "./observable.js";
import type { EditingOptions, EditingState, EditingTurn } from "./types.js";

/** Options for `editingDraft`. `Value` is a string, or other JSON data. */
export interface DraftOptions<Value> extends Omit<EditingOptions<Value>, "load"> {
  /**
   * Returns the stored document, or a `Response` that has it as JSON. At the start of a turn, `request` has a `proof`:
   * the route must verify that, and raise the fence before it reads. While the user only views, it has none, and `load`
   * is called after each poll. Pass `init` to `fetch`.
   */
  load: (request: { proof?: string }, init: RequestInit) => Value | Response | PromiseLike<Value | Response>;
  /**
   * Sends `request` to the route that stores the document. It resolves to the `Response`. With another HTTP client, it
   * resolves to `true` if the value was stored, and otherwise rejects. Pass `init` to `fetch`: it has a timeout of a
   * minute, and `keepalive` where that helps.
   */
  save: (request: DraftSave<Value>, init: RequestInit) => PromiseLike<object | true>;
  /**
   * Mirrors unsaved changes to `localStorage` under this key, so that they survive a reload. It must name the user and
   * the document, or one user of a browser would get another's draft.
   */
  storageKey?: string | undefined;
}

/** One save of an `editingDraft`. */
export interface DraftSave<Value> {
  /** For the endpoint's `verify`. */
  proof: string;
  /** Counts the turn's saves from 1. The write must be rejected unless this is above the turn's last stored number. */
  number: number;
  value: Value;
  /** Whether the page cannot wait for the reply. The route then calls the endpoint's `release` after the write. */
  last: boolean;
}

/** The state of an `editingDraft`. Its `pollError` is also set while `load` fails for a viewer. */
export interface DraftState<Value> extends Omit<EditingState<Value>, "loaded"> {
  /** What to show: the user's unsaved changes, or else the stored document. It is `undefined` until one is known. */
  readonly value: Value | undefined;
  /** Whether `value` is not known to be stored. */
  readonly unsaved: boolean;
  /** Has the stored document, if that has changed under an unsaved `value`. Nothing is saved while it is set. */
  readonly conflict: { readonly value: Value } | undefined;
  /** Why the latest save failed, while `unsaved`. Saves are retried until the turn ends. */
  readonly saveError: Error | undefined;
}

/** One tab's view of a document, and its turns at editing it. When its last subscriber leaves, it calls `done`. */
export interface EditingDraft<Value = string>
  extends Subscribable<DraftState<Value>>, Pick<EditingTurn, "edit" | "takeOver"> {
  /**
   * Replaces `value`, which is saved after a second without changes, or at the latest after 10 s. Outside a turn, it is
   * kept for the next one. It is sent as JSON, so `undefined`, a `Map` or an `Event` throws `TypeError`.
   */
  readonly change: (value: Value) => void;
  /**
   * Ends a conflict that the user has seen. Pass `conflict.value` to discard the draft, or any other value to save it
   * over that version. That takes a turn, so outside one, call `edit` or `takeOver` next. If that fails, or loads another
   * version, the conflict stays and the user must choose again.
   *
   * If the user decides in a dialog, also pass the `conflict` that it shows as `seen`: a version that was saved meanwhile
   * then stays a conflict.
   */
  readonly resolve: (value: Value, seen?: { readonly value: Value }) => void;
  /** Saves, waits for that, and releases. It never rejects: `unsaved` tells whether the save has succeeded. */
  readonly done: () => Promise<void>;
}
