import { toHex } from "../../runtime/entropy.js";
import { StoreError } from "../../base/errors.js";
import { type Closable, closable } from "../../base/lifetime.js";
import type { Call, Store } from "../../base/store.js";
import type { Nonce, Reply, Token } from "../../base/vocabulary.js";
import { permanent } from "../failures.js";
import { outlivingPage } from "../keepalive.js";
import { type HttpOptions, httpAddress } from "../post.js";
import { storeWarner } from "../self-check.js";
import { SendWindow } from "../send-window.js";
import { type HttpStoreOptions, exchange } from "./exchange.js";
import type { WireReply, WireRequest } from "./wire.js";

/** A store behind your application's `lockEndpoint()`. */
export interface HttpStore extends Store {
  /**
   * Returns the text to send with a write in place of the token, for the endpoint's `verify`. It is valid only for this
   * user and lock. Throws `LeaseLostError` if the lease has ended.
   */
  proof(lease: { readonly name: string; readonly token: Token }): string;
  /** For the requests that only js/editing sends. @internal */
  readonly endpoint: {
    ask<Kind extends WireReply["kind"]>(
      call: Pick<Call, "lock" | "signal">,
      request: WireRequest,
      ...kinds: Kind[]
    ): Promise<WireReply & { kind: Kind }>;
    accept(call: Call, reply: WireReply): Reply;
    /** These are called whenever the endpoint has answered a request. A poller calls them for its own polls. */
    readonly onAnswer: Set<() => void>;
  };
}

/**
 * A tab that both waits and observes stays below two requests a second. In µs. `leaders()` polls faster only with a
 * `ttl` below 3 s.
 */
const POLLING = { pollFloor: 1_000_000, pollCeiling: 1_250_000 };

/** Stands in for the origin of a page while the options are checked. Nothing is sent to it. */
const NO_PAGE = "https://tenure.invalid";

/**
 * Returns a store for exclusive locks and elections that asks the `lockEndpoint()` of `tenure/server` at `url`. In a
 * page, the URL can be relative, and requests carry the page's cookies.
 *
 * If the endpoint has `allowTakeOver`, the time guarantee does not hold, also for `LockManager` and `Election`: a lease
 * that was taken over looks valid until its next request. Protect every write with the endpoint's `verify` and a fence.
 */
export function http(url: string | URL, options: HttpStoreOptions = {}): HttpStore & Closable {
  storeWarner(options, ["headers", "fetch", "credentials"]);
  if (![undefined, "omit", "same-origin", "include"].includes(options.credentials)) {
    throw new TypeError('credentials must be "include", "same-origin" or "omit"');
  }
  const href = resolve(url, options);
  const settings = { ...options, headers: Object.fromEntries(new Headers(options.headers)) };
  const grants = new Map<Nonce, { name: string; token: Token }>();
  const onAnswer = new Set<() => void>();
  const sendWindow = new SendWindow("the lock endpoint");

  /** Fails unless the reply is one of `kinds`. */
  async function ask<Kind extends WireReply["kind"]>(
    call: Pick<Call, "lock" | "signal">,
    request: WireRequest,
    ...kinds: Kind[]
  ): Promise<WireReply & { kind: Kind }> {
    if (!href) throw permanent("invalid_address", "outside a page, http() needs an absolute URL");
    const send = () => exchange(href, call.lock, request, call.signal, outlivingPage(call, settings));
    const reply = await sendWindow.run(call, send);
    if (request.kind !== "list" && request.kind !== "observe") {
      for (const listener of onAnswer) listener();
    }
    if (kinds.includes(reply.kind as Kind)) return reply as WireReply & { kind: Kind };
    throw new StoreError({ kind: "unknown" }, `the lock endpoint's reply does not answer "${request.kind}"`);
  }

  async function acquire(call: Call, nonce: Nonce, ttl: number): Promise<Reply> {
    return accept(call, await ask(call, { kind: "acquire", nonce: toHex(nonce), ttl }, "granted", "busy"));
  }

  /** Converts the reply to a request for the lock, and remembers its grant. */
  function accept(call: Call, reply: WireReply): Reply {
    const { nonce } = call.request;
    if (reply.kind !== "granted") return { kind: "busy" };
    const token = BigInt(reply.token);
    if (!grants.has(nonce) && !call.finished?.aborted) grants.set(nonce, { name: call.lock, token });
    call.finished?.addEventListener("abort", () => grants.delete(nonce));
    return { kind: "granted", nonce, token, promise: { kind: "term", term: reply.ttl * 1_000 } };
  }

  async function renew(call: Call, nonce: Nonce, ttl: number): Promise<Reply> {
    const token = grants.get(nonce)?.token.toString();
    if (!token) return { kind: "gone" };
    const reply = await ask(call, { kind: "renew", nonce: toHex(nonce), token, ttl }, "renewed", "gone");
    return reply.kind === "renewed" ? { kind: "renewed", term: reply.ttl * 1_000 } : { kind: "gone" };
  }

  return closable<HttpStore>({
    madeBy: "http",
    polling: POLLING,
    endpoint: { ask, accept, onAnswer },
    async ask(call) {
      const { request } = call;
      const { kind, nonce } = request;
      if (kind === "acquire") return acquire(call, nonce, Math.ceil(request.term / 1_000));
      if (kind === "renew") return renew(call, nonce, Math.ceil(request.term / 1_000));
      if (kind !== "release") throw permanent("other", "a lock endpoint has no watches, queues or sessions");
      grants.delete(nonce);
      return ask(call, { kind, nonce: toHex(nonce) }, "released", "gone");
    },
    proof({ name, token }) {
      for (const [nonce, grant] of grants) {
        if (grant.name === name && grant.token === token) return `${token}.${toHex(nonce)}`;
      }
      throw new TypeError("proof() takes a lease that was acquired through this store");
    },
    leaders: {
      async proclaim(lock, { nonce, token, edition }, value, signal) {
        const request = { kind: "publish", nonce: toHex(nonce), token: `${token}`, edition, value } as const;
        const { kind } = await ask({ lock, signal }, request, "published", "gone");
        if (kind === "gone") throw permanent("other", "another client leads, or a later value is published");
      },
      async look(lock, signal) {
        const reply = await ask({ lock, signal }, { kind: "observe" }, "leader", "nobody");
        if (reply.kind !== "leader") return undefined;
        const { grant, token, edition, value, remaining } = reply;
        const leader = { nonce: BigInt(`0x${grant}`), token: BigInt(token), edition };
        return { leader, value, remaining: remaining && remaining * 1_000 };
      },
    },
  });
}

/** Returns `undefined` for a path outside a page. That is no error yet, because a server may be rendering the page. */
function resolve(url: string | URL, options: HttpOptions): string | undefined {
  if (!url) throw new TypeError('http() takes the URL of a lock endpoint, such as "/locks"');
  const base = globalThis.document?.baseURI ?? globalThis.location?.href;
  let absolute = `${url}`;
  try {
    absolute = new URL(url, base ?? (absolute.startsWith("/") ? NO_PAGE : undefined)).href;
  } catch {
    // `httpAddress` says what is wrong, without quoting it.
  }
  const { href, origin } = httpAddress(absolute, options, ", or in a page with /");
  return origin === NO_PAGE ? undefined : href;
}
