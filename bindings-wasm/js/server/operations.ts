// Executes a checked request of an authorised user at the store.
import { StoreError, isPermanent } from "../errors.js";
import type { Leading, Store } from "../store.js";
import type { WireReply, WireRequest } from "../stores/http/wire.js";
import type { Micros, Reply } from "../vocabulary.js";
import type { Holds } from "./backend.js";
import { grantId, storeNonce } from "./nonces.js";
import type { User } from "./user.js";

export interface Context {
  store: Store;
  holds: Holds;
  user: User;
  name: string;
  signal: AbortSignal;
}

export async function execute(request: WireRequest, context: Context): Promise<WireReply> {
  if (request.kind === "observe") return observe(context);
  const { store, holds, user, name, signal } = context;
  const nonce = await storeNonce(user.id, name, request.nonce);
  // PostgreSQL publishes for any nonce that names the holder's token. And every store renews by the nonce alone, which
  // a repeated acquire may have given a newer token than the page's.
  if ("token" in request && !(await holds({ name, nonce, token: BigInt(request.token) }, signal))) {
    return { kind: "gone" };
  }
  if (request.kind === "publish") {
    const leader = { nonce, token: BigInt(request.token), edition: request.edition };
    return publish(leader, user.value ?? request.value, context);
  }
  const { kind } = request;
  const asked = kind === "release" ? { kind, nonce } : { kind, nonce, term: request.ttl * 1_000, block: false };
  // The page's next request may reach another instance, so the store must remember nothing for it.
  return toWire(await store.ask({ lock: name, request: asked, signal, hint() {}, finished: AbortSignal.abort() }));
}

async function publish(leader: Leading, value: string, { store, name, signal }: Context): Promise<WireReply> {
  try {
    await store.leaders!.proclaim(name, leader, value, signal);
    return { kind: "published" };
  } catch (error) {
    // A request that a later edition has overtaken is no failure of the store.
    const seen = isPermanent(error) && (await store.leaders!.look(name, signal).catch(() => undefined));
    if (seen && seen.leader.edition > leader.edition) return { kind: "gone" };
    throw error;
  }
}

async function observe({ store, name, signal }: Context): Promise<WireReply> {
  const seen = await store.leaders!.look(name, signal);
  if (!seen) return { kind: "nobody" };
  const { nonce, token, edition } = seen.leader;
  const remaining = seen.remaining && toMilliseconds(seen.remaining);
  return { kind: "leader", grant: await grantId(nonce), token: `${token}`, edition, value: seen.value, remaining };
}

/** `busy` omits the remaining TTL, which may be that of a Redis key that is no lock. */
function toWire(reply: Reply): WireReply {
  const { kind } = reply;
  if (kind === "busy" || kind === "gone" || kind === "released") return { kind };
  if (kind === "renewed") return { kind, ttl: toMilliseconds(reply.term) };
  if (kind === "granted" && reply.promise.kind === "term") {
    return { kind, token: `${reply.token}`, ttl: toMilliseconds(reply.promise.term) };
  }
  throw new StoreError({ kind: "unknown" }, `the store gave the unexpected reply "${kind}"`);
}

function toMilliseconds(time: Micros): number {
  return Math.floor(time / 1_000);
}
