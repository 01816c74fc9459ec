// The messages between the Durable Object store and its objects. Deployed versions overlap, so only add to them.

/** A nonce is hexadecimal, a token decimal, and a time in ms. */
export type ObjectRequest =
  | { kind: "acquire" | "renew"; nonce: string; ttl: number }
  | { kind: "release"; nonce: string }
  | { kind: "proclaim"; nonce: string; edition: number; value: string }
  | { kind: "inspectOwn"; nonce: string }
  | { kind: "look" }
  | { kind: "read" }
  | { kind: "record"; nonce: string; token: string; holder: string }
  /** Replaces the grant with the nonce `from` and `token`, if its holder record starts with `mark`. */
  | { kind: "takeOver"; nonce: string; ttl: number; from: string; token: string; mark: string }
  | { kind: "watch"; slots?: number | undefined }
  | { kind: "inspect" }
  | ReaderRequest
  | { kind: "raise"; token: string };

/** These have kinds of their own, which an earlier object refuses. It would ignore an extra field, and grant the lock. */
export type ReaderRequest =
  { kind: "acquireShared" | "renewShared"; nonce: string; ttl: number } | { kind: "releaseShared"; nonce: string };

export type ObjectReply =
  | { kind: "granted"; token: string }
  | { kind: "busy"; token: string; remaining: number; shared?: boolean }
  | { kind: "leader"; nonce: string; token: string; remaining: number; edition: number; value: string }
  | {
      kind: "held";
      nonce: string;
      token: string;
      remaining: number;
      holder?: string;
      leader?: { edition: number; value: string };
    }
  | { kind: "stale"; highest: string }
  | { kind: "renewed" | "released" | "proclaimed" | "recorded" | "raised" | "gone" };

/**
 * A POST carries a request. The response to `{ kind: "watch" }` stays open, and gets a byte for each release or
 * expiry; earlier clients open a WebSocket for that. The host is never resolved.
 */
export const OBJECT_URL = "https://tenure.invalid/v1";

/** Marks the responses of a lock object. */
export const VERSION_HEADER = "Tenure-Protocol";
