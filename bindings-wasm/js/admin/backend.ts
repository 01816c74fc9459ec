import type { Nonce, Token } from "../base/vocabulary.js";
import type { LockStatus } from "./holder.js";

/** A grant, and the text in which its holder describes itself. */
export interface Identity {
  readonly name: string;
  readonly nonce: Nonce;
  readonly token: Token;
  readonly record: string;
}

/** Operators' requests on one kind of store. Each has a timeout. */
export interface Backend {
  status(name: string): Promise<LockStatus>;
  /** Returns the stored form of a job's last attempt, or any other text if there is none. */
  attempt(name: string): Promise<string>;
  list(prefix: string): AsyncIterable<LockStatus>;
  breakLock(name: string, token: Token): Promise<boolean>;
  record(identity: Identity): Promise<unknown>;
  /** Set if records expire, and so have to be written again. */
  forget?(identity: Identity): Promise<unknown>;
}
