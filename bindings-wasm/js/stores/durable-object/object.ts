import { StoreError } from "../../base/errors.js";
import type { AcquireRequest, ObjectReply, ObjectRequest, ReaderRequest } from "./protocol.js";
import { OBJECT_URL, VERSION_HEADER } from "./protocol.js";
import { type Contender, RESERVATION, WaiterQueue } from "./queue.js";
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
}

/** A request that reads or changes the lock's record. */
type LockRequest = Exclude<ObjectRequest, { kind: "watch" | "raise" }>;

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
  readonly #queue = new WaiterQueue(() => this.#watchers.wake());
  /** The `expires` of the lock's record, as last read or written. */
  #expires = 0;

  constructor(state: ObjectState, _env?: unknown) {
    this.#state = state;
  }

  async fetch(request: Request): Promise<Response> {
    const headers = { [VERSION_HEADER]: "1" };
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

  async #execute(request: Exclude<ObjectRequest, { kind: "watch" }>): Promise<ObjectReply> {
    if (request.kind === "raise") return this.#raiseFence(BigInt(request.token));

    const lock = ((await this.#state.storage.get(KEY)) ?? { token: 0n, nonce: "", expires: 0 }) as StoredLock;
    const now = Date.now();
    this.#expires = lock.expires;

    this.#queue.dropLapsed(this.#expires, now);
    const reply = await this.#apply(request, lock, now);
    this.#queue.advance(this.#expires);

    if (request.kind === "claim" && reply.kind === "queued") await this.#queue.waitForTurn(request.nonce, request.open);
    return reply;
  }

  async #raiseFence(token: bigint): Promise<ObjectReply> {
    const { storage } = this.#state;
    const highest = ((await storage.get(FENCE_KEY)) ?? 0n) as bigint;
    if (token < highest) return { kind: "stale", highest: `${highest}` };
    if (token > highest) await storage.put(FENCE_KEY, token);
    return { kind: "raised" };
  }

  async #apply(request: LockRequest, lock: StoredLock, now: number): Promise<ObjectReply> {
    const [remaining, token] = [lock.expires - now, `${lock.token}`];
    const held = remaining > 0;
    if (request.kind === "look") {
      return held && lock.leader ? { kind: "leader", nonce: lock.nonce, token, remaining, ...lock.leader } : GONE;
    }
    if (request.kind === "read" && held && !lock.readers) return { ...lock, kind: "held", token, remaining };
    if (request.kind === "inspect" || request.kind === "read") return held ? busy(lock, remaining) : GONE;
    if (request.kind === "acquireShared" || request.kind === "renewShared" || request.kind === "releaseShared") {
      return this.#share(request, lock, now);
    }
    const ours = held && lock.nonce === request.nonce;
    if (request.kind === "acquire") {
      this.#watchers.wakeIn(held ? remaining : request.ttl);
      // A repeated request gets the same grant, with the expiry of the first.
      return ours ? { kind: "granted", token } : this.#acquire(request, lock, now);
    }
    if (request.kind === "takeOver") {
      if (ours) return `${lock.token - 1n}` === request.token ? { kind: "granted", token } : GONE;
      const isSeen = held && lock.nonce === request.from && token === request.token;
      if (!isSeen || !lock.holder?.startsWith(request.mark)) return GONE;
      this.#watchers.wakeIn(request.ttl);
      return this.#grant(lock, request.nonce, now + request.ttl);
    }
    if (!ours) return this.#queue.has(request.nonce) ? this.#applyToEntry(request, lock, now) : GONE;
    if (request.kind === "record") {
      if (token !== request.token) return GONE;
      if (!lock.holder) await this.#store({ ...lock, holder: request.holder });
      return { kind: "recorded" };
    }
    if (request.kind === "inspectOwn") return busy(lock, remaining);
    if (request.kind === "proclaim") {
      const { edition, value } = request;
      if (edition < (lock.leader?.edition ?? 0)) return GONE;
      await this.#store({ ...lock, leader: { edition, value } });
      return { kind: "proclaimed" };
    }
    if (request.kind === "release") {
      await this.#store(freed(lock));
      return { kind: "released" };
    }
    // A repeated claim gets its full TTL too, because the client counts that from the repeat.
    await this.#store({ ...lock, expires: Math.max(lock.expires, now + request.ttl) });
    this.#watchers.wakeIn(Math.max(remaining, request.ttl));
    return request.kind === "claim" ? { kind: "granted", token } : { kind: "renewed" };
  }

  async #acquire(request: AcquireRequest, lock: StoredLock, now: number): Promise<ObjectReply> {
    const { nonce, ttl, enqueue, once } = request;
    const queue = this.#queue;
    const canEnqueue = enqueue && (queue.has(nonce) || !queue.isFull);
    const contender = canEnqueue ? "newcomer" : once ? "try" : "writer";

    if (lock.expires <= now && !queue.has(nonce) && queue.admits(contender)) {
      queue.granted(contender);
      return this.#grant(lock, nonce, now + ttl);
    }
    if (contender !== "newcomer") return this.#refuse(contender, lock, now);

    queue.enqueue(nonce);
    return QUEUED;
  }

  async #applyToEntry(request: LockRequest, lock: StoredLock, now: number): Promise<ObjectReply> {
    if (request.kind === "claim") {
      const isGranted = lock.expires <= now && this.#queue.takeTurn(request.nonce);
      if (!isGranted) return QUEUED;

      this.#watchers.wakeIn(request.ttl);
      return this.#grant(lock, request.nonce, now + request.ttl);
    }
    if (request.kind === "release") {
      this.#queue.leave(request.nonce);
      return { kind: "released" };
    }
    // Only claims keep an entry, so that one whose claims are lost does not block the others.
    return request.kind === "renew" ? QUEUED : GONE;
  }

  async #share(request: ReaderRequest, lock: StoredLock, now: number): Promise<ObjectReply> {
    const [reply, next] = share(lock, request, now);

    if (request.kind === "acquireShared") {
      const contender = request.once ? "try" : "reader";
      const isNewReader = next !== undefined && next.token > lock.token;
      if (isNewReader && !this.#queue.admits(contender)) return this.#refuse(contender, lock, now);

      if (isNewReader) this.#queue.granted(contender);
      if (reply.kind === "busy") this.#queue.refused(contender);
    }

    if (next) await this.#store(next);
    // A reader may wait for room in a full list. Once the lock is free, the queue wakes the next waiter.
    if (reply.kind === "released" && this.#expires > now) this.#watchers.wake();
    return reply;
  }

  /** The lock may be free, and reserved for a waiter in the queue. */
  #refuse(contender: Contender, lock: StoredLock, now: number): ObjectReply {
    this.#queue.refused(contender);
    return busy(lock, lock.expires > now ? lock.expires - now : RESERVATION);
  }

  async #grant(last: StoredLock, nonce: string, expires: number): Promise<ObjectReply> {
    const token = last.token + 1n;
    await this.#store({ token, nonce, expires });
    return { kind: "granted", token: `${token}` };
  }

  async #store(lock: StoredLock): Promise<void> {
    await this.#state.storage.put(KEY, lock);
    this.#expires = lock.expires;
  }
}

const GONE = { kind: "gone" } as const;
const QUEUED = { kind: "queued" } as const;

function isRequest(message: unknown): message is ObjectRequest {
  const { kind, nonce, ttl, open, edition, value, token, holder, mark } = Object(message) as Record<string, unknown>;
  if (kind === "look" || kind === "watch" || kind === "inspect" || kind === "read") return true;
  if (kind === "raise") return typeof token === "string" && /^[1-9]\d{0,18}$/.test(token) && BigInt(token) < 2n ** 63n;
  if (typeof nonce !== "string" || !/^[\da-f]{1,32}$/.test(nonce)) return false;
  if (kind === "proclaim") return Number.isSafeInteger(edition) && typeof value === "string";
  if (kind === "record") return typeof holder === "string";
  if (kind === "takeOver" && (typeof mark !== "string" || !mark)) return false;
  if (kind === "claim" && !(Number.isSafeInteger(open) && Number(open) >= 0)) return false;
  if (kind === "release" || kind === "releaseShared" || kind === "inspectOwn") return true;
  const hasTtl = ["acquire", "claim", "renew", "acquireShared", "renewShared", "takeOver"].includes(kind as string);
  return hasTtl && Number.isSafeInteger(ttl) && Number(ttl) > 0;
}
