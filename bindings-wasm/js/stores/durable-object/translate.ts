// Converts between the machines' vocabulary and the messages of a lock object.
import type { Micros, Nonce, Reply } from "../../base/vocabulary.js";
import type { ObjectReply } from "./protocol.js";

export const toNonce = (nonce: Nonce): string => nonce.toString(16);

/** Returns whole ms. */
export const toTtl = (term: Micros): number => Math.floor(term / 1_000);

/** Converts the reply to a request that asked for a lease of `requested` µs. It reports only the TTL that was sent. */
export function toReply(reply: ObjectReply, nonce: Nonce, requested: Micros): Reply {
  const term = toTtl(requested) * 1_000;
  if (reply.kind === "granted") {
    return { kind: "granted", nonce, token: BigInt(reply.token), promise: { kind: "term", term } };
  }
  if (reply.kind === "busy") {
    const holder = reply.shared ? undefined : BigInt(reply.token);
    return { kind: "busy", retryAfter: reply.remaining * 1_000, holder };
  }
  return reply.kind === "renewed" ? { kind: "renewed", term } : { kind: "gone" };
}
