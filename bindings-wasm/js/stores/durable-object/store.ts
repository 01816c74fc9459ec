import { whenAborted } from "../../base/abort.js";
import { StoreError } from "../../base/errors.js";
import { type Closable, closable } from "../../base/lifetime.js";
import { PendingCall } from "../../base/pending-call.js";
import type { Call, Store } from "../../base/store.js";
import type { Reply } from "../../base/vocabulary.js";
import { permanent, serverText, timedOut } from "../failures.js";
import { unlessAborted } from "../self-check.js";
import { OBJECT_URL, type ObjectReply, type ObjectRequest, VERSION_HEADER } from "./protocol.js";
import { inQueue } from "./queued-wait.js";
import { toNonce, toReply, toTtl } from "./translate.js";

/** The binding of a Durable Object namespace, such as `env.LOCKS`. */
export interface ObjectNamespace {
  idFromName(name: string): unknown;
  get(id: any): { fetch(url: string, init?: any): Promise<any> };
}

/** How long after the end of its watch a waiter opens another, and at most after failures, in ms. */
const RECONNECT = 100;
const MAX_RECONNECT = 15_000;

/** @internal */
export interface ObjectBackend {
  send(lock: string, request: ObjectRequest, signal: AbortSignal): Promise<ObjectReply>;
}

/**
 * Returns a store on Cloudflare's Durable Objects. `namespace` must be bound to the class `LockObject`. The store keeps
 * no connection, so requests can share it.
 *
 * Waiters for an exclusive lock are served in FIFO order, except through a copy of the store that has another `ask`.
 *
 * A lock has at most 128 readers. A full semaphore costs three to six requests for each slot at first. Then its first
 * waiter polls twice a second, renews the queue, and reopens on average at most 8 watches in 30 s, with two requests
 * each. During an outage, it retries each slot. A cancelled waiter keeps an object active for up to 30 s. For a slot
 * that stays held, that limit is 30 s for every 8 slots of the semaphore.
 */
export function durableObject(namespace: ObjectNamespace): Store & Closable {
  if (typeof namespace?.idFromName !== "function") {
    throw new TypeError("durableObject() takes the binding of a Durable Object namespace, such as env.LOCKS");
  }
  // A stub that has thrown stays broken, so each request has its own.
  const post = async (lock: string, request: ObjectRequest): Promise<Response> =>
    namespace.get(namespace.idFromName(lock)).fetch(OBJECT_URL, { method: "POST", body: JSON.stringify(request) });

  async function exchange(lock: string, request: ObjectRequest): Promise<ObjectReply> {
    const response = await post(lock, request).catch(rethrow);
    const body = await response.text().catch(rethrow);
    if (!response.headers.has(VERSION_HEADER)) throw wrongClass();
    if (!response.ok) throw permanent("other", `the Durable Object refused the request: ${serverText(body, [])}`);
    return JSON.parse(body) as ObjectReply;
  }

  const send = (lock: string, request: ObjectRequest, signal: AbortSignal) =>
    unlessAborted(signal, () => timedOut("the Durable Object", true), exchange(lock, request));

  async function watch(call: Pick<Call, "lock" | "signal" | "hint" | "slots">): Promise<void> {
    const { signal } = call;
    const response = await post(call.lock, { kind: "watch", slots: call.slots });
    const reader = response.body!.getReader();
    const close = () => void reader.cancel().catch(() => {});
    if (signal.aborted || !response.ok || !response.headers.has(VERSION_HEADER)) return close();
    signal.addEventListener("abort", close);
    const follow = async () => {
      while (!(await reader.read()).done) call.hint();
    };
    const reopen = (pause: number) => {
      const longer = Math.min(pause * 4, MAX_RECONNECT);
      const timer = setTimeout(() => (unlisten(), watch(call).then(call.hint, () => reopen(longer))), pause);
      const unlisten = whenAborted(signal, () => clearTimeout(timer));
    };
    // The object has ended the response, or was restarted. Until it is watched again, polls remain.
    const ended = () => {
      signal.removeEventListener("abort", close);
      reopen(RECONNECT);
    };
    follow().then(ended, ended);
  }

  const locks = (mode: "" | "Shared"): Store => ({
    waiting: "pollAndWatch",
    wakesAtExpiry: true,
    async ask(call): Promise<Reply> {
      const { lock, request, signal } = call;
      const nonce = toNonce(request.nonce);
      if (request.kind === "watch") return watch(call).then(() => ({ kind: "watching" }), rethrow);
      if (request.kind === "release") {
        const { kind } = await send(lock, { kind: `release${mode}`, nonce }, signal);
        return { kind: kind === "released" ? kind : "gone" };
      }
      if (request.kind !== "acquire" && request.kind !== "renew") {
        throw permanent("other", `a Durable Object does not take the request "${request.kind}"`);
      }
      const ttl = toTtl(request.term);
      const message: ObjectRequest =
        request.kind === "renew"
          ? { kind: `renew${mode}`, nonce, ttl }
          : { kind: `acquire${mode}`, nonce, ttl, once: isTry(call) };
      return toReply(await send(lock, message, signal), request.nonce, request.term);
    },
  });
  const exclusive = locks("");

  async function inspect(lock: string, { signal }: Pick<Call, "signal">) {
    const reply = await send(lock, { kind: "inspect" }, signal);
    return reply.kind === "busy" ? reply : undefined;
  }

  return closable<Store>({
    ...exclusive,
    queue: { beside: exclusive.ask, ask: inQueue({ send, watch, ask: exclusive.ask }) },
    backend: { durableObject: { send } satisfies ObjectBackend },
    isTaken: async (lock, timeout) => Boolean(await inspect(lock, timeout)),
    sharing: {
      readers: locks("Shared"),
      hasReaderList: true,
      turnstile: {
        hasReaders: async (lock, timeout) => Boolean((await inspect(lock, timeout))?.shared),
        readersHaveNoHolder: true,
      },
    },
    async raiseFence(resource, token, signal) {
      const reply = await send(resource, { kind: "raise", token: `${token}` }, signal);
      return reply.kind === "stale" ? BigInt(reply.highest) : undefined;
    },
    leaders: {
      async proclaim(lock, { nonce, edition }, value, signal) {
        const { kind } = await send(lock, { kind: "proclaim", nonce: nonce.toString(16), edition, value }, signal);
        if (kind !== "proclaimed") throw permanent("other", "another client leads, or a later value is published");
      },
      async look(lock, signal) {
        const reply = await send(lock, { kind: "look" }, signal);
        if (reply.kind !== "leader") return undefined;
        const leader = { nonce: BigInt(`0x${reply.nonce}`), token: BigInt(reply.token), edition: reply.edition };
        return { leader, remaining: reply.remaining * 1_000, value: reply.value };
      },
    },
  });
}

function isTry(call: Call): boolean {
  return PendingCall.callerOf(call)?.wait?.wait.kind === "once";
}

function wrongClass(): StoreError {
  return permanent("invalid_address", "the Durable Object namespace is not bound to Tenure's class LockObject");
}

/** See https://developers.cloudflare.com/durable-objects/best-practices/error-handling/. */
function rethrow(cause: unknown): never {
  const { message = "", overloaded } = Object(cause) as { message?: string; overloaded?: boolean };
  if (/does not export|not export a fetch|no fetch/i.test(message)) throw wrongClass();
  const text = `the Durable Object failed: ${serverText(message, [])}`;
  if (/too many (subrequests|API requests)/i.test(message)) throw permanent("overloaded", text);
  throw new StoreError({ kind: "unknown" }, text, { cause, kind: overloaded ? "overloaded" : "unreachable" });
}
