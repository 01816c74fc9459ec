// What the endpoint needs of a store, besides acquiring, renewing and releasing. Each change is one atomic step.
import type { Micros, Nonce, Token } from "../vocabulary.js";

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
  grant?: Grant | undefined;
  remaining?: Micros | undefined;
  record?: string | undefined;
  published?: Published | undefined;
}

export interface Backend {
  /** Whether records and values expire, so that each renewal must call `record`. */
  readonly expires?: boolean;
  /** Returns whether the grant holds the lock now, and changes nothing. */
  holds(grant: Grant, signal: AbortSignal): Promise<boolean>;
  /** Returns `undefined` for each free lock. */
  read(names: string[], signal: AbortSignal): Promise<(Held | undefined)[]>;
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
