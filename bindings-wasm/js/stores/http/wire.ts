// The messages between `http()` and `lockEndpoint()`: see docs/reference/lock-endpoint.md. Old tabs talk to new servers,
// so a version never changes its meaning.
import type { Failure } from "../../base/vocabulary.js";

export const VERSION = 1;

/** The most names in one `list`. The body's size limit also applies. */
export const MAX_NAMES = 100;

/** A nonce is 32 hexadecimal digits, a token decimal, and a time in ms. */
export type WireRequest =
  | { kind: "acquire"; nonce: string; ttl: number }
  | { kind: "renew"; nonce: string; token: string; ttl: number }
  | { kind: "release"; nonce: string }
  | { kind: "publish"; nonce: string; token: string; edition: number; value: string }
  | { kind: "observe" }
  | { kind: "takeOver"; nonce: string; ttl: number; grant: string; token: string }
  /** This request has no `name`. */
  | { kind: "list"; names: string[] };

/** What a page may know about one name of a `list`. */
export type WireLock =
  | { state: "denied" | "free" }
  | {
      state: "held";
      value?: string | undefined;
      /** Set if the grant is this user's, in any tab. */
      own?: true | undefined;
      /** Both are set if a take-over can be asked for. */
      grant?: string | undefined;
      token?: string | undefined;
    };

export type WireReply =
  | { kind: "granted"; token: string; ttl: number }
  | { kind: "renewed"; ttl: number }
  | { kind: "leader"; grant: string; token: string; edition: number; value: string; remaining?: number | undefined }
  | { kind: "listed"; locks: WireLock[] }
  | { kind: "busy" | "gone" | "released" | "published" | "nobody" };

export interface WireError {
  kind: "error";
  code: string;
  message: string;
  failure: Failure["kind"];
  permanent: boolean;
}
