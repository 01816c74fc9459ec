// Lets a release that a page has asked for reach the store although the page is closed or reloaded.
import { isPageLeft, unwatchPage, watchPage } from "../runtime/page.js";
import type { Call } from "../base/store.js";
import type { Reply } from "../base/vocabulary.js";
import type { HttpOptions } from "./post.js";

/** A browser fails `keepalive` requests beyond 64 KiB in flight. The page keeps half for its own. In characters. */
const BUDGET = 32_768;

type Asking = Pick<Call, "signal"> & { request?: { kind: string } };

let inFlight = 0;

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
  if (isPageLeft()) return atOnce(call).then(() => released);
  let wasHurried = false;
  const watcher = {
    pageLeft() {
      wasHurried = true;
      atOnce(call).catch(() => {});
    },
  };
  watchPage(watcher);
  // If the page comes back, the first release may have found the lease gone because of the second.
  return execute()
    .then((reply) => (wasHurried ? released : reply))
    .finally(() => unwatchPage(watcher));
}
