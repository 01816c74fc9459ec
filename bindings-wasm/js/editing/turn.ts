// The steps of an editing turn: viewing → acquiring → loading → editing ⇄ ending, and from each back to viewing.
import { toName } from "../lease/arguments.js";
import { LeaseLostError } from "../base/errors.js";
import { deferred } from "../lease/held-lease.js";
import { isPageLeft } from "../runtime/page.js";
import { isInstance } from "../base/realms.js";
import type { HttpStore } from "../stores/http/store.js";
import type { Token } from "../base/vocabulary.js";
import { toEditor } from "./editor.js";
import { TurnLease } from "./lease.js";
import { Observable } from "./observable.js";
import { Poller } from "./poller.js";
import type { Row } from "./requests.js";
import type { SaveOutcome } from "./saves.js";
import { type TurnSettings, turnSettings } from "./settings.js";
import { Timer } from "./timer.js";
import type { EditingOptions, EditingState, EditingTurn, Editor } from "./types.js";

type Reason = EditingState<unknown>["reason"];

const LOAD_TIMEOUT = 60_000;

/**
 * Lets this tab edit the document that the lock `name` guards. Creating it has no effect. It observes while it has a
 * subscriber, and takes the lock only in `edit` and `takeOver`.
 */
export function editingTurn<Loaded>(
  store: HttpStore,
  name: string,
  options: EditingOptions<Loaded>,
): EditingTurn<Loaded> {
  const turn = new Turn(store, toName(name), turnSettings(store, options));
  return {
    subscribe: (listener) => turn.subscribe(listener),
    getSnapshot: () => turn.snapshot(),
    edit: () => turn.begin(),
    takeOver: (seen?: Editor) => turn.takeOver(seen),
    save: (write) => turn.save(write),
    touch: () => turn.touch(),
    done: () => turn.end("done"),
  };
}

/** What a draft learns of its turn, also while nobody subscribes. @internal */
export interface TurnLayer {
  changed: () => void;
  /** A poll has ended, with or without success. */
  polled(): void;
  /** Whether the end of the turn must wait for the retry of a failed save, because nothing else keeps the text. */
  mustRetry(): boolean;
  /** The turn is about to end without waiting for its saves. One more can still start. */
  lastChance(): void;
  /** A turn has ended, or the attempt to begin one has failed. */
  finished(): void;
}

/** @internal */
export class Turn<Loaded> {
  readonly #observable: Observable<EditingState<Loaded>>;
  readonly #poller: Poller;
  /** Limits the load, the time without activity, or while ending, the wait for saves. */
  readonly #limit = new Timer();
  readonly #release = new Timer();
  /** Set unless the status is `viewing`. */
  #lease: TurnLease | undefined;
  #loading: AbortController | undefined;
  /** Resolves when the status next becomes `editing` (true) or `viewing`. */
  #outcome = deferred<boolean>();
  /** The releases of earlier turns, which a new one must not overtake. */
  #cleanedUp = Promise.resolve();
  #proof = "";

  constructor(
    private readonly store: HttpStore,
    private readonly name: string,
    private readonly settings: TurnSettings<Loaded>,
    private readonly layer?: TurnLayer,
  ) {
    this.#poller = new Poller(store, [name], settings.pollInterval, (rows, error) => this.#polled(rows?.[0], error));
    this.#observable = new Observable<EditingState<Loaded>>(
      {
        status: "viewing",
        editor: undefined,
        loaded: undefined,
        idle: false,
        reason: undefined,
        error: undefined,
        pollError: undefined,
      },
      (active) => {
        this.#poller.setActive(active);
        if (!active) void this.end("done");
      },
      layer?.changed,
    );
  }

  snapshot(): EditingState<Loaded> {
    return this.#observable.read(() => this.#lease?.checkClock());
  }

  subscribe(listener: (state: EditingState<Loaded>) => void): () => void {
    this.snapshot();
    return this.#observable.subscribe(listener);
  }

  async begin(seen?: Editor): Promise<boolean> {
    const { status } = this.snapshot();
    const { promise } = this.#outcome;
    if (status === "editing") return true;
    if (status === "viewing") this.#acquire(seen);
    else if (status === "ending" && !isHidden()) this.#startEditing({ reason: undefined });
    return promise;
  }

  takeOver(seen?: Editor): Promise<boolean> {
    // As an event handler, it gets an event.
    const editor = seen?.canTakeOver === undefined ? this.snapshot().editor : seen;
    return this.begin(editor?.canTakeOver ? editor : undefined);
  }

  touch(): void {
    if (this.snapshot().status === "editing") this.#startEditing({});
  }

  async save<T>(write: (proof: string, number: number) => T | PromiseLike<T>): Promise<T> {
    const { status, reason } = this.snapshot();
    if (status !== "editing" && status !== "ending") {
      throw new LeaseLostError(this.name, reason === "lost" ? "gone" : "released");
    }
    const { saves } = this.#lease!;
    const number = saves.start();
    let outcome: SaveOutcome = "rejected";
    try {
      const result = await write(this.#proof, number);
      outcome = isErrorResponse(result) ? "refused" : "stored";
      return result;
    } finally {
      saves.settle(number, outcome);
      // The cause of a failure may be a take-over.
      if (outcome === "stored") this.#poller.retry();
      else this.#poller.refresh();
      if (this.snapshot().status === "ending") this.#releaseAfterSaves();
    }
  }

  /** Lets the release overtake the saves in flight. */
  forgetSaves(): void {
    this.#lease?.saves.forget();
  }

  async end(reason: Reason): Promise<void> {
    const { status } = this.snapshot();
    const { promise } = this.#outcome;
    if (status === "acquiring" || status === "loading") this.#finish(reason);
    if (status === "editing") {
      this.#limit.set(this.settings.saveTimeout, this.#leave);
      this.#releaseAfterSaves();
      this.#observable.update({ status: "ending", idle: false, reason });
    }
    if (status !== "viewing") await promise;
    await this.#cleanedUp;
  }

  #acquire(seen: Editor | undefined): void {
    if (isHidden()) return this.#finish("hidden");
    try {
      const lease: TurnLease = (this.#lease = new TurnLease(this.store, this.name, this.settings, seen, {
        granted: (token) => void this.#load(lease, token),
        ended: (reason, error) => this.#finish(reason, error),
      }));
      void this.#cleanedUp.then(() => lease.acquire());
    } catch (error) {
      return this.#finish("failed", error as Error);
    }
    this.#listen();
    this.#observable.update({ status: "acquiring", reason: undefined, error: undefined });
  }

  async #load(lease: TurnLease, token: Token): Promise<void> {
    const { load } = this.settings;
    const { signal } = (this.#loading = new AbortController());
    this.#proof = this.store.proof({ name: this.name, token });
    this.#limit.set(LOAD_TIMEOUT, () => this.#finish("failed", new Error("load() timed out after a minute")));
    // A poll from before the grant would look like a loss.
    this.#poller.refresh();
    this.#observable.update({ status: "loading", editor: undefined });
    try {
      signal.throwIfAborted();
      const loaded = await load(this.#proof, signal);
      if (isErrorResponse(loaded)) throw new Error(`load() got HTTP status ${loaded.status}`);
      lease.checkClock();
      signal.throwIfAborted();
      this.#loading = undefined;
      this.#startEditing({ loaded });
    } catch (cause) {
      if (signal.aborted) return;
      this.#finish("failed", isInstance(cause, Error) ? cause : new Error("load() failed", { cause }));
    }
  }

  #startEditing(change: Partial<EditingState<Loaded>>): void {
    const { idleTimeout, idleWarning } = this.settings;
    this.#release.clear();
    this.#limit.set(idleTimeout - idleWarning, () => {
      // Counted from now, so that a late timer does not shorten the warning.
      this.#limit.set(idleWarning, () => void this.end("idle"));
      if (this.snapshot().status === "editing") this.#observable.update({ idle: true });
    });
    this.#listen();
    this.#resolve(true);
    this.#observable.update({ ...change, status: "editing", idle: false });
  }

  /** It waits for the next task, so that a subscriber, or the caller of the last save, can start another save. */
  #releaseAfterSaves(): void {
    this.#release.set(0, () => {
      if (this.#lease?.saves.mayArrive === false && !this.layer?.mustRetry())
        this.#finish(this.#observable.state.reason);
    });
  }

  #finish(reason: Reason, error?: Error, successor?: Editor | null): void {
    const [lease, loading] = [this.#lease, this.#loading];
    this.#lease = this.#loading = undefined;
    this.#limit.clear();
    this.#release.clear();
    this.#unlisten();
    this.#resolve(false);
    // After a grant or a busy reply, the last poll is out of date.
    const editor = lease?.token === undefined && reason !== "busy" ? this.#observable.state.editor : successor;
    this.#cleanedUp = Promise.all([this.#cleanedUp, lease?.end()]).then(this.#poller.refresh);
    this.layer?.finished();
    this.#observable.update({ status: "viewing", editor, idle: false, reason, error });
    loading?.abort();
  }

  #resolve(isEditing: boolean): void {
    this.#outcome.resolve(isEditing);
    this.#outcome = deferred();
  }

  #polled(row: Row | undefined, pollError: Error | undefined): void {
    const state = this.snapshot();
    const editor = row ? toEditor(row, state.editor) : state.editor;
    const token = this.#lease?.token;
    const isGone = editor?.token ? editor.token !== `${token}` : editor === null && !row?.fallback;
    if (row && token !== undefined && isGone) this.#finish("lost", undefined, editor);
    this.#observable.update({ editor, pollError });
    this.layer?.polled();
  }

  /** Each call moves the listeners behind the application's, which may save at `pagehide`. */
  #listen(): void {
    this.#unlisten();
    globalThis.document?.addEventListener("visibilitychange", this.#onVisibilityChange);
    globalThis.addEventListener?.("pagehide", this.#onPageHide);
  }

  #unlisten(): void {
    globalThis.document?.removeEventListener("visibilitychange", this.#onVisibilityChange);
    globalThis.removeEventListener?.("pagehide", this.#onPageHide);
    globalThis.removeEventListener?.("visibilitychange", this.#leave);
  }

  readonly #onVisibilityChange = (): void => {
    // A hidden page is left at `pagehide`, so the listeners that the application has added since must run first.
    globalThis.removeEventListener?.("pagehide", this.#onPageHide);
    globalThis.addEventListener?.("pagehide", this.#onPageHide);
    if (isHidden() && this.#observable.state.status === "acquiring") this.#finish("hidden");
  };

  /** Subscribers see `ending`, and may start a last save. Nothing can wait for it. */
  readonly #onPageHide = (): void => {
    void this.end("hidden");
    if (!this.#lease || globalThis.document?.hidden) return this.#leave();
    // `visibilitychange` follows, at which the application may save. It reaches the window last.
    globalThis.addEventListener("visibilitychange", this.#leave);
    this.#limit.set(0, this.#leave);
  };

  readonly #leave = (): void => {
    if (this.#lease) this.layer?.lastChance();
    if (this.#lease) this.#finish(this.#observable.state.reason);
  };
}

function isHidden(): boolean {
  return Boolean(globalThis.document?.hidden) || isPageLeft();
}

function isErrorResponse(result: unknown): result is Response {
  return typeof Response === "function" && isInstance(result, Response) && !result.ok;
}
