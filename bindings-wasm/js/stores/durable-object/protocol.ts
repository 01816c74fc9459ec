// The messages between the Durable Object store and its objects. Deployed versions overlap, so only add to them.

/** A nonce is hexadecimal, a token decimal, and a time in ms. */
export type ObjectRequest =
  | AcquireRequest
  /** Takes the lock if the turn of the entry has come. Otherwise it stays open until then, for at most `open` ms. */
  | { kind: "claim"; nonce: string; ttl: number; open: number }
  | { kind: "renew"; nonce: string; ttl: number }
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

export interface AcquireRequest {
  kind: "acquire";
  nonce: string;
  ttl: number;
  /** Asks for an entry in the queue instead of a refusal. */
  enqueue?: boolean | undefined;
  /** Says that the client will not ask again, so it needs no turn. */
  once?: boolean | undefined;
}

/** These have kinds of their own, which an earlier object refuses. It would ignore an extra field, and grant the lock. */
export type ReaderRequest =
  | { kind: "acquireShared"; nonce: string; ttl: number; once?: boolean | undefined }
  | { kind: "renewShared"; nonce: string; ttl: number }
  | { kind: "releaseShared"; nonce: string };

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
  /** The nonce has an entry in the queue, and no lease. */
  | { kind: "queued" }
  | { kind: "renewed" | "released" | "proclaimed" | "recorded" | "raised" | "gone" };

/**
 * A POST carries a request. The response to `{ kind: "watch" }` stays open, and gets a byte for each release or
 * expiry. The host is never resolved.
 */
export const OBJECT_URL = "https://tenure.invalid/v1";

/** Marks the responses of a lock object. */
export const VERSION_HEADER = "Tenure-Protocol";
