import { toName } from "../lease/arguments.js";
import type { HttpStore } from "../stores/http/store.js";
import { toEditor } from "./editor.js";
import { Observable, type Subscribable } from "./observable.js";
import { Poller } from "./poller.js";
import { listSettings } from "./settings.js";
import type { EditorListOptions, EditorListState } from "./types.js";

/** Shows who holds each of `names`. While it has a subscriber and the tab is visible, it polls up to 100 in a request. */
export function editorList(
  store: HttpStore,
  names: readonly string[],
  options: EditorListOptions = {},
): Subscribable<EditorListState> {
  const { pollInterval } = listSettings(store, options);
  if (!Array.isArray(names)) throw new TypeError("editorList() takes an array of lock names");
  const locks = [...new Set(names.map(toName))];
  const byName = (editors: EditorListState["editors"][string][]) =>
    Object.freeze(Object.fromEntries(locks.map((name, at) => [name, editors[at]])));
  const initial: EditorListState = { editors: byName([]), pollError: undefined };
  const observable = new Observable(initial, (active) => poller.setActive(active));
  const poller: Poller = new Poller(store, locks, pollInterval, (rows = [], pollError) => {
    const before = observable.state.editors;
    const editors = rows.map((row, at) => toEditor(row, before[locks[at]!]));
    const hasChanged = editors.some((editor, at) => editor !== before[locks[at]!]);
    observable.update({ editors: hasChanged ? byName(editors) : before, pollError });
  });
  return { subscribe: (listener) => observable.subscribe(listener), getSnapshot: () => observable.state };
}
