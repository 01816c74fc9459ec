// The public types of `editingTurn` and `editorList`.
import type { Subscribable } from "./observable.js";

/** The holder of a lock, as far as a page may know. */
export interface Editor {
  /** The `value` from `authorize`, or else the published one. A holder such as a server's job has none. */
  readonly value: string | undefined;
  /** Whether it is known to be this user, in any tab. */
  readonly own: boolean;
  /** Whether a take-over can be asked for. The endpoint's `allowTakeOver` may still refuse it. */
  readonly canTakeOver: boolean;
  /** @internal */
  readonly grant: string | undefined;
  /** @internal */
  readonly token: string | undefined;
}

/** Options for `editorList`. */
export interface EditorListOptions {
  /**
   * The pause between polls, in ms. Default: 5,000. While polls fail, also with 401 or 429, it doubles, up to 30 s or
   * two intervals. `Retry-After` is honoured up to 60 s.
   */
  pollInterval?: number | undefined;
}

/** The state of an `editorList`. */
export interface EditorListState {
  /** For each name: its holder, `null` if it is free, or `undefined` if that is not known yet or `authorize` refuses. */
  readonly editors: Readonly<Record<string, Editor | null | undefined>>;
  /** Set while polls fail, so `editors` may be out of date. */
  readonly pollError: Error | undefined;
}

/** Options for `editingTurn`. Times are in ms. */
export interface EditingOptions<Loaded> extends EditorListOptions {
  /**
   * Loads the document at the start of each turn, from a route that verifies `proof` and raises the fence. If it throws,
   * takes a minute, or returns a `Response` that is not `ok`, the turn ends as `failed`. `signal` aborts if the turn
   * ends first.
   */
  load: (proof: string, signal: AbortSignal) => Loaded | PromiseLike<Loaded>;
  /** The lease's TTL. Default: 30,000. */
  ttl?: number | undefined;
  /** The drift bound in parts per million, as for a `LockManager`. Default: 1,000. */
  driftPpm?: number | undefined;
  /**
   * Ends the turn after this long without `touch()`. It may be `Infinity`. Default: 900,000, or 15 minutes. It also
   * applies in a hidden tab.
   */
  idleTimeout?: number | undefined;
  /** How long before that `idle` is set. Default: half of `idleTimeout`, at most 60,000. */
  idleWarning?: number | undefined;
  /** How long the end of a turn waits for saves in flight. Default: 10,000. */
  saveTimeout?: number | undefined;
}

/** The state of an `editingTurn`. */
export interface EditingState<Loaded> {
  /** Accept input only while it is `editing`. While it is `ending`, the lease is kept for the last saves. */
  readonly status: "viewing" | "acquiring" | "loading" | "editing" | "ending";
  /** The lock's holder, `null` if it is free, or `undefined` if that is not known. */
  readonly editor: Editor | null | undefined;
  /** The result of the last `load` that led to `editing`. */
  readonly loaded: Loaded | undefined;
  /** Whether the turn will end soon unless `touch()` is called. */
  readonly idle: boolean;
  /** Why the last turn ended, or did not begin. `hidden` also means that the page was left. */
  readonly reason: "done" | "idle" | "hidden" | "busy" | "lost" | "failed" | undefined;
  /** The cause if `reason` is `failed`. */
  readonly error: Error | undefined;
  /** Set while polls fail, so `editor` may be out of date. */
  readonly pollError: Error | undefined;
}

/** One tab's turns at editing one document. When its last subscriber leaves, it stops polling and calls `done`. */
export interface EditingTurn<Loaded = unknown> extends Subscribable<EditingState<Loaded>> {
  /**
   * Takes the lock if it is free and the tab is visible, and loads the document. Resolves to whether the status became
   * `editing`, and never rejects. A turn that is `ending` continues instead.
   */
  readonly edit: () => Promise<boolean>;
  /**
   * Like `edit`, but takes the lock from the editor that the user has seen, by default the state's. If that grant has
   * ended, nothing changes, and `reason` is `busy`. Without `canTakeOver`, it is `edit`. After a refusal, `reason` is
   * `failed`, and `error.cause.code` is `take_over_denied`.
   */
  readonly takeOver: { (seen: Editor): Promise<boolean>; (): Promise<boolean> };
  /**
   * Calls `write` with the proof for the endpoint's `verify`, and returns its result. The lock is not released before
   * that has settled. Rejects with `LeaseLostError` unless the status is `editing` or `ending`.
   *
   * It does not wait for earlier saves, so one of those may arrive later. `number` counts the turn's saves from 1: the
   * server must reject a save whose number is not above the last one that it has stored with that token.
   */
  readonly save: <T>(write: (proof: string, number: number) => T | PromiseLike<T>) => Promise<T>;
  /** Reports the user's activity, such as a keystroke. A save does not count as activity. */
  readonly touch: () => void;
  /** Waits for saves in flight, and releases. After `saveTimeout`, it lets the lease expire instead. It never rejects. */
  readonly done: () => Promise<void>;
}
