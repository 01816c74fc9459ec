// Checks the arguments of `editingDraft`, `editingTurn` and `editorList`, and fills in the defaults.
import { checkDrift, checkPositive } from "../lease/arguments.js";
import type { HttpStore } from "../stores/http/store.js";
import { warner } from "../stores/self-check.js";
import { warnOfUnknown } from "../base/unknown-options.js";
import type { DraftOptions } from "./draft-types.js";
import type { EditingOptions, EditorListOptions } from "./types.js";

export function listSettings(store: HttpStore, options: EditorListOptions, others: string[] = []) {
  if (!store?.endpoint) throw new TypeError('expected a store from http(), such as http("/locks")');
  const known = ["pollInterval", ...others];
  warnOfUnknown(options, known, warner({}), `the options are ${known.join(", ")}`);
  return { pollInterval: duration(options, "pollInterval") ?? 5_000 };
}

export function turnSettings<Loaded>(store: HttpStore, options: EditingOptions<Loaded>, others: string[] = []) {
  if (typeof options?.load !== "function") {
    throw new TypeError("editingTurn() needs load(proof), which raises the fence and returns the document");
  }
  const idleTimeout = options.idleTimeout === Infinity ? Infinity : (duration(options, "idleTimeout") ?? 900_000);
  const idleWarning = duration(options, "idleWarning") ?? Math.min(idleTimeout / 2, 60_000);
  if (idleWarning >= idleTimeout) throw new RangeError("idleWarning must be less than idleTimeout");
  const saveTimeout = duration(options, "saveTimeout") ?? 10_000;
  const { load, driftPpm } = options;
  checkDrift(driftPpm);
  const own = { load, ttl: duration(options, "ttl"), driftPpm, idleTimeout, idleWarning, saveTimeout };
  return { ...own, ...listSettings(store, options, [...Object.keys(own), ...others]) };
}

/** Checks the options that a draft does not pass on to its turn, and returns a copy of all. */
export function checkDraftOptions<Value>(options: DraftOptions<Value>): DraftOptions<Value> {
  if (typeof options?.load !== "function" || typeof options.save !== "function") {
    throw new TypeError("editingDraft() needs load(request, init) and save(request, init)");
  }
  const { storageKey } = options;
  if (storageKey !== undefined && (typeof storageKey !== "string" || storageKey === "")) {
    throw new TypeError('storageKey must be a string that names the user and the document, such as "draft:alice:1"');
  }
  return { ...options };
}

export type TurnSettings<Loaded> = ReturnType<typeof turnSettings<Loaded>>;

function duration<Options>(options: Options, name: keyof Options & string): number | undefined {
  checkPositive(name, options[name]);
  return options[name] === undefined ? undefined : Number(options[name]);
}
