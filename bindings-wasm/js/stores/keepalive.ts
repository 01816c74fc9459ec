// Lets a release that a page has asked for reach the store although the page is closed or reloaded.
import type { Call } from "../store.js";
import type { Reply } from "../vocabulary.js";
import type { HttpOptions } from "./post.js";

/** A browser fails `keepalive` requests beyond 64 KiB in flight. The page keeps half for its own. In characters. */
const BUDGET = 32_768;

type Asking = Pick<Call, "signal"> & { request?: { kind: string } };

/** What to do for each release in progress if the page is hidden. */
const hurries = new Set<() => void>();
let isLeaving = false;
let inFlight = 0;

if (globalThis.document) {
  const leave = () => ((isLeaving = true), hurries.forEach((hurry) => hurry()));
  globalThis.addEventListener?.("pagehide", leave, { capture: true });
  globalThis.addEventListener?.("pageshow", () => (isLeaving = false), { capture: true });
}

export function isReleaseInPage({ request }: Asking): boolean {
  return request?.kind === "release" && globalThis.document !== undefined;
}

/** Returns the options for the requests of `call`. Only a release gets `keepalive`. */
export function outlivingPage(call: Asking, options: HttpOptions): HttpOptions {
  if (!isReleaseInPage(call)) return options;
  const { fetch: send = fetch } = options;
  const keepingAlive: typeof fetch = async (url, init) => {
    const size = typeof init?.body === "string" ? init.body.length : 0;
    inFlight += size;
    try {
      return await send(url, { ...init, keepalive: inFlight <= BUDGET });
    } finally {
      inFlight -= size;
    }
  };
  return { ...options, fetch: keepingAlive };
}

/** Runs `execute`. If that is a release of several requests and the page goes away, `atOnce` does it in one. */
export function hurriedAtPageHide(
  call: Call,
  execute: () => Promise<Reply>,
  atOnce: (call: Call) => Promise<unknown>,
): Promise<Reply> {
  if (!isReleaseInPage(call)) return execute();
  const released: Reply = { kind: "released" };
  if (isLeaving) return atOnce(call).then(() => released);
  const hurry = () => void (hurries.delete(hurry), atOnce(call).catch(() => {}));
  hurries.add(hurry);
  // If the page comes back, the first release may have found the lease gone because of the second.
  return execute()
    .then((reply) => (hurries.has(hurry) ? reply : released))
    .finally(() => hurries.delete(hurry));
}
