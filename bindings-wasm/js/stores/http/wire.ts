// The messages between `http()` and `lockEndpoint()`: see docs/reference/lock-endpoint.md. Old tabs talk to new servers,
// so a version never changes its meaning.
import type { Failure } from "../../vocabulary.js";

export const VERSION = 1;

/** A nonce is 32 hexadecimal digits, a token decimal, and a time in ms. */
export type WireRequest =
  | { kind: "acquire"; nonce: string; ttl: number }
  | { kind: "renew"; nonce: string; token: string; ttl: number }
  | { kind: "release"; nonce: string }
  | { kind: "publish"; nonce: string; token: string; edition: number; value: string }
  | { kind: "observe" };

export type WireReply =
  | { kind: "granted"; token: string; ttl: number }
  | { kind: "renewed"; ttl: number }
  | { kind: "leader"; grant: string; token: string; edition: number; value: string; remaining?: number | undefined }
  | { kind: "busy" | "gone" | "released" | "published" | "nobody" };

export interface WireError {
  kind: "error";
  code: string;
  message: string;
  failure: Failure["kind"];
  permanent: boolean;
}
