// Calls the application's `load` and `save` for a draft, and checks their results.
import { isPageLeft } from "../runtime/page.js";
import { isInstance } from "../base/realms.js";
import { unlessAborted } from "../stores/self-check.js";
import { type Version, toVersion } from "./content.js";
import type { DraftOptions, DraftSave } from "./draft-types.js";
import { Timer } from "./timer.js";

/** In ms. A long document on a slow link needs much longer than a lock's request. */
const TIMEOUT = 60_000;

/** A browser fails `keepalive` requests beyond 64 KiB in flight, and a last save may join an earlier one. */
const MAX_KEEPALIVE_BYTES = 30_000;

/** A redirect to a login page would end in status 200, and look like a successful save. */
const INIT = { redirect: "error" } as const;

/** Returns whether a save of `value` can outlive its page. */
export function fitsKeepalive(value: unknown): boolean {
  return new TextEncoder().encode(JSON.stringify(value)).length <= MAX_KEEPALIVE_BYTES;
}

export function loadDocument<Value>(
  { load }: DraftOptions<Value>,
  request: { proof?: string },
  stop: AbortSignal,
): Promise<Version<Value>> {
  return timed("load", stop, async (signal) => {
    const result = await load(request, { ...INIT, signal });
    checkStatus("load", result);

    const value = isResponse(result) ? await result.json() : result;
    if (value === undefined) throw new TypeError("load() must return the document, or a Response that has it as JSON");
    return toVersion<Value>(value);
  });
}

export function saveDocument<Value>({ save }: DraftOptions<Value>, request: DraftSave<Value>): Promise<void> {
  // Other saves do without it, since it draws on a quota that the whole page shares.
  const mayBeLeft = Boolean(globalThis.document?.hidden) || isPageLeft();
  const keepalive = mayBeLeft && fitsKeepalive(request.value);

  return timed("save", undefined, async (signal) => {
    // A function that forgets to return its response would make a refusal look like a success.
    const reply = await save(request, { ...INIT, signal, keepalive });
    if (!reply) throw new TypeError("save() must resolve to the Response of its request, or to true if it was stored");
    checkStatus("save", reply);
  });
}

/** This also ends if the application ignores the signal. It rejects only with an `Error`. */
async function timed<T>(
  name: string,
  stop: AbortSignal | undefined,
  send: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const { signal } = controller;
  const timer = new Timer();
  timer.set(TIMEOUT, () => controller.abort(new Error(`${name}() timed out after a minute`)));
  stop?.addEventListener("abort", () => controller.abort(stop.reason));

  try {
    return await unlessAborted(signal, () => signal.reason, send(signal));
  } catch (cause) {
    throw isInstance(cause, Error) ? cause : new Error(`${name}() failed`, { cause });
  } finally {
    timer.clear();
  }
}

function checkStatus(name: string, result: unknown): void {
  if (isResponse(result) && !result.ok) throw new Error(`${name}() got HTTP status ${result.status}`);
}

function isResponse(result: unknown): result is Response {
  return typeof Response === "function" && isInstance(result, Response);
}
