// What is known about holders.
import type { FoundGrant } from "../generated/types.js";
import { decodeRecord } from "../base/holder-text.js";
import type { Token } from "../base/vocabulary.js";

/** One holder of a lock. The last four fields are what it said about itself, and nothing verifies them. */
export interface Holder {
  /** The token for `breakLock`. A waiting writer and another project's client have none. */
  token?: Token;
  /** The time until the lease expires unless it is renewed, in ms. */
  remaining?: number;
  host?: string;
  /** A detached lease has none. */
  pid?: number;
  label?: string;
  since?: Date;
}

/** A lock and its holders. It may be out of date when it arrives. */
export interface LockStatus {
  name: string;
  held: boolean;
  /** Whether the holders are readers. */
  shared: boolean;
  holders: Holder[];
  /** A sentence for each key that blocks the lock and may be application data. */
  warnings: string[];
  /** A writer that waits for the lock and holds off new readers. `list` shows it as the lock `NAME~turnstile`. */
  waitingWriter?: Holder;
}

/** @internal */
export function lockStatus(name: string, shared: boolean, grants: FoundGrant[]): LockStatus {
  const held = grants.length > 0;
  return { name, held, shared: shared && held, holders: grants.map(toHolder), warnings: [] };
}

/** Returns the record of the same lease, once it belongs to a ticket and no longer to a process. @internal */
export function asDetached(record: string): string {
  return `${record.replace(/&pid=\d+/, "&pid=0")}&ticket=1`;
}

function toHolder({ token, remaining, record }: FoundGrant): Holder {
  return {
    ...(token !== undefined && { token }),
    ...(remaining !== undefined && { remaining: Math.ceil(remaining / 1_000) }),
    ...decodeRecord(new TextDecoder().decode(record)),
  };
}
