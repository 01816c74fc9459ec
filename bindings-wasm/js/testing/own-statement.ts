// The statement of a fenced call that is being sent, which a timeline names instead of its SQL.
import { AsyncLocalStorage } from "node:async_hooks";

import { sharedByCopies } from "../base/copies.js";

/** @internal */
export interface OwnStatement {
  /** Returns a checkpoint's `label` with a description instead of the SQL, or `undefined` if it has no SQL. */
  relabel(label: string): string | undefined;
  /**
   * Whether it limits the wait for the next statement. A test's own hooks get no point at it, because replays that 0.1.4
   * printed count their points without it.
   */
  readonly limitsWait?: boolean;
}

/** @internal */
export const beingSent = sharedByCopies("ownStatement", new AsyncLocalStorage<OwnStatement | undefined>());

/** Returns the part of `label` before a statement that begins with `word`, if it has one. @internal */
export function textBefore(word: string, label: string): string | undefined {
  const start = label.search(new RegExp(`\\b${word}\\b`, "i"));
  return start < 0 ? undefined : label.slice(0, start);
}
