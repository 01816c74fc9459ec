// What a lock object stores, and how readers change it.
import type { ListAnswer, ListRequest } from "../../generated/types.js";
import { wasm } from "../../wasm/module.js";
import type { ObjectReply, ReaderRequest } from "./protocol.js";

/** It is never deleted, because it keeps the last token. */
export interface StoredLock {
  token: bigint;
  nonce: string;
  /** In ms since 1970; 0 after a release. */
  expires: number;
  leader?: { edition: number; value: string };
  /** The holder record of a lock endpoint. Every version drops it at a release or a new grant. */
  holder?: string;
  /** The dialects' reader list. `expires` is that of its latest entry, so earlier versions find the lock taken. */
  readers?: string;
}

/** In place of a nonce, while readers hold the lock. No request can name it, because it is not hexadecimal. */
const READERS = "readers";

/** Executes a reader's request at `now`, in ms. Returns the reply, and the record to store if that has changed. */
export function share(lock: StoredLock, request: ReaderRequest, now: number): [ObjectReply, StoredLock?] {
  const remaining = lock.expires - now;
  const stored = remaining > 0 ? lock.readers : undefined;
  const answer: ListAnswer | undefined =
    remaining > 0 && stored === undefined
      ? undefined
      : wasm().apply_to_readers({ stored, now: now * 1_000, request: toListRequest(request, lock.token + 1n) });
  if (!answer) return [request.kind === "acquireShared" ? busy(lock, remaining) : { kind: "gone" }];

  const { outcome, list, expires } = answer;
  const token = outcome.kind === "joined" ? outcome.token : lock.token;
  const reply: ObjectReply =
    outcome.kind === "full"
      ? busy(lock, outcome.retryAfter / 1_000)
      : "token" in outcome
        ? { kind: "granted", token: `${outcome.token}` }
        : { kind: outcome.kind === "removed" ? "released" : outcome.kind };
  if (list === undefined) return [reply];
  if (expires === undefined) return [reply, freed(lock)];
  return [reply, { token, nonce: READERS, expires: Math.ceil(expires / 1_000), readers: list }];
}

export function busy({ token, readers }: StoredLock, remaining: number): ObjectReply {
  return { kind: "busy", token: `${token}`, remaining, shared: readers !== undefined };
}

export function freed({ token }: StoredLock): StoredLock {
  return { token, nonce: "", expires: 0 };
}

function toListRequest(request: ReaderRequest, nextToken: bigint): ListRequest {
  const nonce = BigInt(`0x${request.nonce}`);
  if (request.kind === "releaseShared") return { kind: "release", nonce };
  const term = request.ttl * 1_000;
  return request.kind === "renewShared" ? { kind: "renew", nonce, term } : { kind: "acquire", nonce, term, nextToken };
}
