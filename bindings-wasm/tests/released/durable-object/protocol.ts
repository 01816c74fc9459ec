// The messages between the Durable Object store and its objects. Deployed versions overlap, so only add to them.

/** A nonce is hexadecimal, a token decimal, and a time in ms. */
export type ObjectRequest =
  | { kind: "acquire" | "renew"; nonce: string; ttl: number }
  | { kind: "release"; nonce: string }
  | { kind: "proclaim"; nonce: string; edition: number; value: string }
  | { kind: "look" };

export type ObjectReply =
  | { kind: "granted"; token: string }
  | { kind: "busy"; token: string; remaining: number }
  | { kind: "leader"; nonce: string; token: string; remaining: number; edition: number; value: string }
  | { kind: "renewed" | "released" | "proclaimed" | "gone" };

/** A POST carries a request, and a WebSocket receives a message for each release. The host is never resolved. */
export const OBJECT_URL = "https://tenure.invalid/v1";

/** Marks the responses of a lock object. */
export const VERSION_HEADER = "Tenure-Protocol";
