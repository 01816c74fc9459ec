import { StoreError } from "../../errors.js";
import { OBJECT_URL, type ObjectReply, type ObjectRequest, VERSION_HEADER } from "./protocol.js";
import { type StoredLock, busy, freed, share } from "./record.js";
import { Watchers } from "./watchers.js";

/** The part of a Durable Object's `ctx.storage` that Tenure uses. Both storage backends have it. */
export interface ObjectStorage {
  get(key: string): Promise<unknown>;
  put(key: string, value: unknown): Promise<void>;
}

/** The part of a Durable Object's `ctx` that Tenure uses. */
export interface ObjectState {
  storage: ObjectStorage;
  acceptWebSocket(socket: any): void;
  getWebSockets(): { send(message: string): void }[];
}

declare const WebSocketPair: new () => [unknown, unknown];

const KEY = "__tenure:1:lock";

/** The highest token of the fence with the object's name, which is how a period is recorded. */
const FENCE_KEY = "__tenure:1:fence";

/**
 * The Durable Object behind `durableObject()`. Each instance keeps one lock, or the record of one scheduled job. Export
 * it from your Worker, and bind it.
 *
 * The runtime delivers no other request while this one waits for storage, which makes each request atomic, and it
 * holds a response back until the writes before it are durable.
 */
export class LockObject {
  /** Lets `DurableObjectNamespace<LockObject>` compile. It exists only as a type. */
  declare readonly __DURABLE_OBJECT_BRAND: never;
  readonly #state: ObjectState;
  readonly #watchers = new Watchers();

  constructor(state: ObjectState, _env?: unknown) {
    this.#state = state;
  }

  async fetch(request: Request): Promise<Response> {
    const headers = { [VERSION_HEADER]: "1" };
    if (request.url === OBJECT_URL && request.headers.get("Upgrade") === "websocket") {
      const { 0: webSocket, 1: ours } = new WebSocketPair();
      // The object can hibernate while this socket is open.
      this.#state.acceptWebSocket(ours);
      return new Response(null, { status: 101, webSocket } as ResponseInit);
    }
    const message: unknown = request.url === OBJECT_URL && (await request.json().catch(() => undefined));
    if (!isRequest(message)) return new Response("not a request of Tenure's store", { status: 400, headers });
    if (message.kind === "watch") return new Response(this.#watchers.add(message.slots), { headers });
    try {
      return Response.json(await this.#execute(message), { headers });
    } catch (error) {
      // The reader list needs a module that `tenure/slim` may not have been given.
      if (error instanceof StoreError) return new Response(error.message, { status: 501, headers });
      throw error;
    }
  }

  webSocketMessage(): void {}

  /** Completes the closing handshake, which older compatibility dates leave to the object. */
  webSocketClose(socket: { close(code: number): void }): void {
    ignoringClosed(() => socket.close(1000));
  }

  async #execute(request: Exclude<ObjectRequest, { kind: "watch" }>): Promise<ObjectReply> {
    const { storage } = this.#state;
    if (request.kind === "raise") {
      const [token, highest] = [BigInt(request.token), ((await storage.get(FENCE_KEY)) ?? 0n) as bigint];
      if (token < highest) return { kind: "stale", highest: `${highest}` };
      if (token > highest) await storage.put(FENCE_KEY, token);
      return { kind: "raised" };
    }
    const lock = ((await storage.get(KEY)) ?? { token: 0n, nonce: "", expires: 0 }) as StoredLock;
    const now = Date.now();
    const [remaining, token] = [lock.expires - now, `${lock.token}`];
    const held = remaining > 0;
    if (request.kind === "look") {
      return held && lock.leader ? { kind: "leader", nonce: lock.nonce, token, remaining, ...lock.leader } : GONE;
    }
    if (request.kind === "read" && held && !lock.readers) return { ...lock, kind: "held", token, remaining };
    if (request.kind === "inspect" || request.kind === "read") return held ? busy(lock, remaining) : GONE;
    if (request.kind === "acquireShared" || request.kind === "renewShared" || request.kind === "releaseShared") {
      const [reply, next] = share(lock, request, now);
      if (next) await storage.put(KEY, next);
      // A writer waits for the last reader, and a reader for room in a full list.
      if (reply.kind === "released") this.#wake();
      return reply;
    }
    const ours = held && lock.nonce === request.nonce;
    if (request.kind === "acquire") {
      this.#watchers.wakeIn(held ? remaining : request.ttl);
      // A repeated request gets the same grant, with the expiry of the first.
      if (held) return ours ? { kind: "granted", token } : busy(lock, remaining);
      return this.#grant(lock, request.nonce, now + request.ttl);
    }
    if (request.kind === "takeOver") {
      if (ours) return `${lock.token - 1n}` === request.token ? { kind: "granted", token } : GONE;
      const isSeen = held && lock.nonce === request.from && token === request.token;
      if (!isSeen || !lock.holder?.startsWith(request.mark)) return GONE;
      this.#watchers.wakeIn(request.ttl);
      return this.#grant(lock, request.nonce, now + request.ttl);
    }
    if (!ours) return GONE;
    if (request.kind === "record") {
      if (token !== request.token) return GONE;
      if (!lock.holder) await storage.put(KEY, { ...lock, holder: request.holder });
      return { kind: "recorded" };
    }
    if (request.kind === "inspectOwn") return busy(lock, remaining);
    if (request.kind === "proclaim") {
      const { edition, value } = request;
      if (edition < (lock.leader?.edition ?? 0)) return GONE;
      await storage.put(KEY, { ...lock, leader: { edition, value } });
      return { kind: "proclaimed" };
    }
    if (request.kind === "release") {
      await storage.put(KEY, freed(lock));
      this.#wake();
      return { kind: "released" };
    }
    await storage.put(KEY, { ...lock, expires: Math.max(lock.expires, now + request.ttl) });
    this.#watchers.wakeIn(Math.max(remaining, request.ttl));
    return { kind: "renewed" };
  }

  async #grant(last: StoredLock, nonce: string, expires: number): Promise<ObjectReply> {
    const token = last.token + 1n;
    await this.#state.storage.put(KEY, { token, nonce, expires });
    return { kind: "granted", token: `${token}` };
  }

  #wake(): void {
    this.#watchers.wake();
    for (const socket of this.#state.getWebSockets()) ignoringClosed(() => socket.send("free"));
  }
}

const GONE = { kind: "gone" } as const;

function isRequest(message: unknown): message is ObjectRequest {
  const { kind, nonce, ttl, edition, value, token, holder, mark } = Object(message) as Record<string, unknown>;
  if (kind === "look" || kind === "watch" || kind === "inspect" || kind === "read") return true;
  if (kind === "raise") return typeof token === "string" && /^[1-9]\d{0,18}$/.test(token) && BigInt(token) < 2n ** 63n;
  if (typeof nonce !== "string" || !/^[\da-f]{1,32}$/.test(nonce)) return false;
  if (kind === "proclaim") return Number.isSafeInteger(edition) && typeof value === "string";
  if (kind === "record") return typeof holder === "string";
  if (kind === "takeOver" && (typeof mark !== "string" || !mark)) return false;
  if (kind === "release" || kind === "releaseShared" || kind === "inspectOwn") return true;
  const hasTtl = ["acquire", "renew", "acquireShared", "renewShared", "takeOver"].includes(kind as string);
  return hasTtl && Number.isSafeInteger(ttl) && Number(ttl) > 0;
}

/** A waiter's socket may be closing. */
function ignoringClosed(action: () => void): void {
  try {
    action();
  } catch {
    // The waiter also polls.
  }
}
