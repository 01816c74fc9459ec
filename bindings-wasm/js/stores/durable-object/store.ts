import { StoreError } from "../../errors.js";
import { type Closable, closable } from "../../lifetime.js";
import type { Call, Store } from "../../store.js";
import type { Reply } from "../../vocabulary.js";
import { permanent, serverText, timedOut } from "../failures.js";
import { unlessAborted } from "../self-check.js";
import { OBJECT_URL, type ObjectReply, type ObjectRequest, VERSION_HEADER } from "./protocol.js";

/** The binding of a Durable Object namespace, such as `env.LOCKS`. */
export interface ObjectNamespace {
  idFromName(name: string): unknown;
  get(id: any): { fetch(url: string, init?: any): Promise<any> };
}

/** How long after losing its WebSocket a waiter opens another, in ms. */
const RECONNECT = 1_000;

/**
 * Returns a store on Cloudflare's Durable Objects. `namespace` must be bound to the class `LockObject`. The store keeps
 * no connection, so requests can share it.
 */
export function durableObject(namespace: ObjectNamespace): Store & Closable {
  if (typeof namespace?.idFromName !== "function") {
    throw new TypeError("durableObject() takes the binding of a Durable Object namespace, such as env.LOCKS");
  }
  // A stub that has thrown stays broken, so each request has its own.
  const open = async (lock: string, init: object) => namespace.get(namespace.idFromName(lock)).fetch(OBJECT_URL, init);

  async function exchange(lock: string, request: ObjectRequest): Promise<ObjectReply> {
    const response = (await open(lock, { method: "POST", body: JSON.stringify(request) }).catch(rethrow)) as Response;
    const body = await response.text().catch(rethrow);
    if (!response.headers.has(VERSION_HEADER)) throw wrongClass();
    if (!response.ok) {
      const advice =
        request.kind === "raise" ? "; for periods, deploy LockObject from a current version of Tenure" : "";
      throw permanent("other", `the Durable Object refused the request: ${serverText(body, [])}${advice}`);
    }
    return JSON.parse(body) as ObjectReply;
  }

  const send = (lock: string, request: ObjectRequest, signal: AbortSignal) =>
    unlessAborted(signal, () => timedOut("the Durable Object", true), exchange(lock, request));

  async function watch(call: Call): Promise<void> {
    const { signal } = call;
    const { webSocket: socket } = await open(call.lock, { headers: { Upgrade: "websocket" } });
    socket.accept();
    const close = () => socket.close(1000);
    if (signal.aborted) return close();
    signal.addEventListener("abort", close);
    socket.addEventListener("message", () => call.hint());
    socket.addEventListener("close", () => {
      signal.removeEventListener("abort", close);
      // The object was restarted. If it cannot be watched again, polls remain.
      if (!signal.aborted) setTimeout(() => signal.aborted || watch(call).then(call.hint, () => {}), RECONNECT);
    });
  }

  return closable<Store>({
    waiting: "pollAndWatch",
    async ask(call): Promise<Reply> {
      const { lock, request, signal } = call;
      const nonce = request.nonce.toString(16);
      if (request.kind === "watch") return watch(call).then(() => ({ kind: "watching" }), rethrow);
      if (request.kind === "release") {
        const { kind } = await send(lock, { kind: "release", nonce }, signal);
        return { kind: kind === "released" ? kind : "gone" };
      }
      if (request.kind !== "acquire" && request.kind !== "renew") {
        throw permanent("other", "a Durable Object has no queue and no sessions");
      }
      const ttl = Math.floor(request.term / 1_000);
      const term = ttl * 1_000;
      const reply = await send(lock, { kind: request.kind, nonce, ttl }, signal);
      if (reply.kind === "granted") {
        return { kind: "granted", nonce: request.nonce, token: BigInt(reply.token), promise: { kind: "term", term } };
      }
      if (reply.kind === "busy")
        return { kind: "busy", retryAfter: reply.remaining * 1_000, holder: BigInt(reply.token) };
      return reply.kind === "renewed" ? { kind: "renewed", term } : { kind: "gone" };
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

function wrongClass(): StoreError {
  return permanent("invalid_address", "the Durable Object namespace is not bound to Tenure's class LockObject");
}

/** See https://developers.cloudflare.com/durable-objects/best-practices/error-handling/. */
function rethrow(cause: unknown): never {
  const { message = "", overloaded } = Object(cause) as { message?: string; overloaded?: boolean };
  if (/does not export|not export a fetch|no fetch/i.test(message)) throw wrongClass();
  const text = `the Durable Object failed: ${serverText(message, [])}`;
  if (/too many subrequests/i.test(message)) throw permanent("overloaded", text);
  throw new StoreError({ kind: "unknown" }, text, { cause, kind: overloaded ? "overloaded" : "unreachable" });
}
