// A draft: joins a turn, the content, its saves and its mirror in storage.
import { toName } from "../lease/arguments.js";
import { isPageLeft } from "../runtime/page.js";
import type { HttpStore } from "../stores/http/store.js";
import { Autosave } from "./autosave.js";
import { Content, type Version } from "./content.js";
import { fitsKeepalive, loadDocument, saveDocument } from "./document-requests.js";
import type { DraftOptions, DraftState, EditingDraft } from "./draft-types.js";
import { Mirror } from "./mirror.js";
import { Observable } from "./observable.js";
import { checkDraftOptions, turnSettings } from "./settings.js";
import { Turn } from "./turn.js";
import type { EditingState, Editor } from "./types.js";

/** A `Response` says nothing about the document's type, so that must not be inferred from it. */
type LoadsResponse = { load: (request: { proof?: string }, init: RequestInit) => Response | PromiseLike<Response> };

/**
 * Shows the document that the lock `name` guards, lets this tab edit it in turns, and saves the changes. Creating it has
 * no effect. It polls while it has a subscriber, and takes the lock only in `edit` and `takeOver`.
 */
export function editingDraft<Value = string>(
  store: HttpStore,
  name: string,
  options: Omit<DraftOptions<Value>, "load"> & LoadsResponse,
): EditingDraft<Value>;
/** The same, for a `load` that returns the document itself, whose type is then inferred. */
export function editingDraft<Value = string>(
  store: HttpStore,
  name: string,
  options: DraftOptions<Value>,
): EditingDraft<Value>;
export function editingDraft<Value>(store: HttpStore, name: string, options: DraftOptions<Value>): EditingDraft<Value> {
  const draft = new Draft(store, toName(name), checkDraftOptions(options));
  return {
    subscribe: (listener) => draft.subscribe(listener),
    getSnapshot: () => draft.snapshot(),
    edit: () => draft.turn.begin(),
    takeOver: (seen?: Editor) => draft.turn.takeOver(seen),
    change: (value) => draft.change(value),
    resolve: (value, seen) => draft.resolve(value, seen),
    done: () => draft.turn.end("done"),
  };
}

class Draft<Value> {
  readonly turn: Turn<Version<Value>>;
  readonly #options: DraftOptions<Value>;
  readonly #observable: Observable<DraftState<Value>>;
  readonly #content = new Content<Value>();
  readonly #mirror: Mirror<Value> | undefined;
  /** The turn's state, as far as it was acted on. */
  #turnState: EditingState<Version<Value>>;
  /** Set while the status is `editing` or `ending`. */
  #autosave: Autosave | undefined;
  /** Discards a viewer's load in flight. */
  #viewing: AbortController | undefined;
  #viewError: Error | undefined;
  #saveError: Error | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(store: HttpStore, name: string, options: DraftOptions<Value>) {
    this.#options = options;
    this.#mirror = options.storageKey === undefined ? undefined : new Mirror(options.storageKey);

    const load = (proof: string, signal: AbortSignal) => loadDocument(options, { proof }, signal);
    const settings = turnSettings(store, { ...options, load }, ["save", "storageKey"]);
    this.turn = new Turn(store, name, settings, {
      changed: () => this.#follow(),
      polled: () => void this.#view(),
      mustRetry: () => this.#content.needsSave && !this.#mirror?.isCurrent,
      lastChance: () => this.#saveLast(),
      // A choice counts for one attempt, because a later turn may be meant for something else.
      finished: () => this.#content.forgetChoice(),
    });

    this.#turnState = this.turn.snapshot();
    this.#observable = new Observable(this.#state(), (active) => this.#setActive(active));
  }

  snapshot(): DraftState<Value> {
    return this.#observable.read(() => this.#follow());
  }

  subscribe(listener: (state: DraftState<Value>) => void): () => void {
    this.snapshot();
    return this.#observable.subscribe(listener);
  }

  change(value: Value): void {
    this.#content.change(value);
    this.#changed();
  }

  resolve(value: Value, seen: { readonly value: Value } | undefined): void {
    // The lease may have expired in a frozen tab.
    this.snapshot();

    // That save was of the text before the conflict.
    if (this.#content.conflict) this.#saveError = undefined;
    this.#content.resolve(value, seen);
    if (this.#autosave) this.#content.applyChoice();
    this.#changed();
  }

  #changed(): void {
    this.#claimMirror();
    if (this.#turnState.status === "ending") this.#saveNow();
    else this.#autosave?.afterPause();

    this.turn.touch();
    this.#publish();
  }

  #setActive(active: boolean): void {
    if (active) {
      // During a turn, no load would follow that compares the restored draft with the stored document.
      if (!this.#autosave) this.#restore();
      this.#unsubscribe = this.turn.subscribe(() => {});
    } else {
      this.#discardView();
      this.#unsubscribe?.();
    }
    this.#publish();
  }

  /** Acts on the turn's steps since the last call. */
  #follow(): void {
    const before = this.#turnState;
    this.#turnState = this.turn.snapshot();
    const { status, loaded } = this.#turnState;

    if (status !== "viewing") this.#discardView();
    if (loaded && loaded !== before.loaded) this.#beginTurn(loaded);
    if (status === "ending" && before.status !== "ending") this.#saveNow();
    if (status !== "editing" && status !== "ending") {
      this.#autosave?.stop();
      this.#autosave = undefined;
    }
    this.#publish();
  }

  #beginTurn(stored: Version<Value>): void {
    // Another tab may have left a draft since this one was opened.
    this.#receive(stored, true);
    if (this.#restore()) this.#receive(stored, true);
    this.#content.applyChoice();
    this.#claimMirror();

    this.#saveError = undefined;
    this.#autosave = new Autosave({ needsSave: () => this.#content.needsSave, save: () => this.#save(false) });
    this.#autosave.afterPause();
  }

  /** Loads the document for a viewer. */
  async #view(): Promise<void> {
    if (this.#viewing || this.#turnState.status !== "viewing") return;
    this.#viewing = new AbortController();
    const { signal } = this.#viewing;

    try {
      const stored = await loadDocument(this.#options, {}, signal);
      if (signal.aborted) return;
      this.#receive(stored, false);
    } catch (error) {
      if (signal.aborted) return;
      this.#viewError = error as Error;
    }
    this.#viewing = undefined;
    this.#publish();
  }

  #discardView(): void {
    this.#viewing?.abort();
    this.#viewing = undefined;
  }

  #receive(stored: Version<Value>, isFenced: boolean): void {
    // If another tab has continued the draft, this older copy would be a false conflict.
    if (this.#mirror?.isSuperseded) {
      this.#content.restore(this.#mirror.restore());
      this.#saveError = undefined;
    }

    this.#viewError = undefined;
    this.#content.receive(stored, isFenced);
    if (this.#content.isModified) return;

    // A viewer's load may be out of date, so no other tab gives up its draft because of it.
    if (isFenced) this.#claimMirror();
    else this.#writeMirror();
  }

  /** Continues a draft from storage, unless this tab has one. Returns whether it did. */
  #restore(): boolean {
    const draft = this.#content.isModified ? undefined : this.#mirror?.restore();
    if (draft) this.#content.restore(draft);
    return draft !== undefined;
  }

  #claimMirror(): void {
    this.#mirror?.claim(this.#content.unsaved);
  }

  #writeMirror(): void {
    this.#mirror?.write(this.#content.unsaved);
  }

  /** A page that is left saves in `#saveLast` instead. */
  #saveNow(): void {
    if (!isPageLeft()) this.#autosave?.now();
  }

  /** The turn cannot wait any longer, so this save does not wait either, and the server releases after it. */
  #saveLast(): void {
    if (!this.#content.needsSave) return;
    this.#writeMirror();

    // The retries have failed. One more would fail too, and keep the lock until it expires.
    if (!isPageLeft() && !this.#autosave?.isSaving) return;

    // Such a save would not be sent, and to keep the lock for it would only lock the user out of the restored draft.
    const mustStay = isPageLeft() && !fitsKeepalive(this.#content.value);
    if (mustStay && this.#mirror?.isCurrent) this.turn.forgetSaves();
    else void this.#save(true);
  }

  async #save(last: boolean): Promise<boolean> {
    const autosave = this.#autosave;
    let error: Error | undefined;
    try {
      await this.turn.save((proof, number) => this.#send(proof, number, last));
    } catch (thrown) {
      error = thrown as Error;
    }

    // A save of an earlier turn says nothing about this one.
    if (!this.#autosave || this.#autosave === autosave) this.#saveError = error;
    this.#publish();
    return error === undefined;
  }

  async #send(proof: string, number: number, last: boolean): Promise<void> {
    // Storage learns of the save first, so that a later page recognises it even if the reply is lost.
    const sent = this.#content.send();
    this.#writeMirror();

    await saveDocument(this.#options, { proof, number, value: this.#content.value!, last });
    this.#discardView();
    this.#content.confirm(sent);
    if (!this.#mirror?.isRestored) this.#writeMirror();
  }

  #state(): DraftState<Value> {
    const { status, editor, idle, reason, error } = this.#turnState;
    const { value, conflict, isModified: unsaved } = this.#content;
    const saveError = unsaved ? this.#saveError : undefined;
    const pollError = this.#turnState.pollError ?? this.#viewError;
    return { status, editor, idle, reason, error, pollError, value, unsaved, conflict, saveError };
  }

  #publish(): void {
    const state = this.#state();
    const isInUse = this.#observable.isActive || this.#autosave !== undefined;
    const method = state.unsaved && isInUse ? "addEventListener" : "removeEventListener";
    globalThis.document?.[method]("visibilitychange", this.#onVisibilityChange);
    globalThis[method]?.("beforeunload", this.#onBeforeUnload);
    globalThis[method]?.("pagehide", this.#keepInStorage);

    this.#observable.update(state);
  }

  /** A hidden tab may be frozen or discarded without another event. */
  readonly #onVisibilityChange = (): void => {
    if (!globalThis.document.hidden) return;
    this.#keepInStorage();
    this.#saveNow();
  };

  readonly #onBeforeUnload = (event: Event): void => {
    this.#keepInStorage();
    this.#saveNow();
    if (this.#content.isModified && !this.#mirror?.isCurrent) event.preventDefault();
  };

  /** This also makes the draft the latest in storage, so that a reload restores it and not another tab's. */
  readonly #keepInStorage = (): void => {
    if (!this.#mirror?.isRestored) this.#writeMirror();
  };
}
