// The holder record of a page's grant: see docs/reference/lock-endpoint.md. Scripts and statements compare its start.
import { toHex } from "../runtime/entropy.js";
import { PREFIX, encodeRecord } from "../base/holder-text.js";
import type { Nonce } from "../base/vocabulary.js";
import type { Held } from "./backend.js";
import type { User } from "./user.js";

export interface PageRecord {
  user: User;
  takeable: boolean;
  /** The `grant` and token that this grant took over, which identify a repeat of that request. */
  from?: string | undefined;
}

/** Other clients' records start with `host`, so no label can imitate this. */
const start = (nonce: Nonce) => `${PREFIX}nonce=${toHex(nonce)}&`;

/** Returns how the record of a grant starts if that can be taken over. */
export const mark = (nonce: Nonce): string => `${start(nonce)}takeable=1&`;

export function writeRecord(nonce: Nonce, { user, takeable, from }: PageRecord): string {
  // The label may be cut off, so the ID has a field of its own.
  const fields = new URLSearchParams({ user: user.id });
  if (user.value !== undefined) fields.set("value", user.value);
  if (from) fields.set("from", from);
  const forOperators = encodeRecord("lock-endpoint", 0, user.id).slice(PREFIX.length);
  return `${takeable ? mark(nonce) : start(nonce)}${forOperators}&${fields.toString()}`;
}

/** Returns `undefined` unless an endpoint wrote the record for the grant that holds the lock. */
export function readRecord({ grant, record }: Held): PageRecord | undefined {
  if (!grant || !record?.startsWith(start(grant.nonce))) return undefined;
  const { user: id, value, from } = Object.fromEntries(new URLSearchParams(record));
  return id ? { user: { id, value }, takeable: record.startsWith(mark(grant.nonce)), from } : undefined;
}
