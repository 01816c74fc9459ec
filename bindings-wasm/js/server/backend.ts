// What the endpoint needs of a store, besides acquiring, renewing and releasing. Each change is one atomic step.
import type { Micros, Nonce, Token } from "../base/vocabulary.js";

export interface Grant {
  name: string;
  nonce: Nonce;
  token: Token;
}

export interface Published {
  edition: number;
  value: string;
}

/** A lock that is held. Readers and other projects' clients may have none of these fields. */
export interface Held {
  /** Set if the store refuses to say whether it is held. */
  forbidden?: boolean;
  grant?: Grant | undefined;
  remaining?: Micros | undefined;
  record?: string | undefined;
  published?: Published | undefined;
}

export type IfForbidden = (error: unknown) => Held;

export interface Backend {
  /** Whether records and values expire, so that each renewal must call `record`. */
  readonly expires?: boolean;
  /** Whether a blocked record or erasure occupies a connection that other requests need. */
  readonly pooled?: boolean;
  /** Returns whether the grant holds the lock now, and changes nothing. */
  holds(grant: Grant, signal: AbortSignal): Promise<boolean>;
  /** Returns `undefined` for each free lock. A store with rights for each name calls `ifForbidden` for a refused one. */
  read(names: string[], signal: AbortSignal, ifForbidden?: IfForbidden): Promise<(Held | undefined)[]>;
  /** Returns the grant of `nonce`, if it has one. Set if `read` cannot take the place of a refused acquire. */
  readOwn?(name: string, nonce: Nonce, signal: AbortSignal): Promise<Held | undefined>;
  /** Stores the record of a grant that holds the lock. The first one stays, so no later request changes the mark. */
  record(grant: Grant, record: string, signal: AbortSignal): Promise<unknown>;
  /** Returns `false` if the grant has ended, or has published a later edition. */
  publish(grant: Grant, published: Published, signal: AbortSignal): Promise<boolean>;
  /** Erases the record and the value of a nonce whose grant has ended, if the store keeps them apart from the lock. */
  erase?(name: string, nonce: Nonce, signal: AbortSignal): Promise<unknown>;
  /**
   * Gives the lock to `nonce` for `ttl` ms, if `from` holds it and has the mark, and returns the new token. If `nonce`
   * has replaced that token already, it returns that grant's token and does not extend it.
   */
  takeOver(from: Grant, nonce: Nonce, ttl: number, signal: AbortSignal): Promise<Token | undefined>;
}
