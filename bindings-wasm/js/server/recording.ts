// Writes and erases holder records. A failure is only reported, and a slow store delays the response only briefly.
import { briefly } from "../admin/identify.js";
import { DIRECT_TIMEOUT } from "../direct-request.js";
import type { Nonce } from "../vocabulary.js";
import type { Grant } from "./backend.js";
import type { Context } from "./context.js";
import { type PageRecord, writeRecord } from "./record.js";

export function recordHolder(grant: Grant, record: PageRecord, ttl: number, context: Context): Promise<void> {
  const written = context.backend.record(grant, writeRecord(grant.nonce, record), AbortSignal.timeout(DIRECT_TIMEOUT));
  return optional(written, "recorded", ttl, context);
}

/** A release names no TTL. */
export async function eraseHolder(name: string, nonce: Nonce, context: Context, ttl = Infinity): Promise<void> {
  const erased = context.backend.erase?.(name, nonce, AbortSignal.timeout(DIRECT_TIMEOUT));
  if (erased) await optional(erased, "erased", ttl, context);
}

/** Waits for `work` until half of the page's timeout has passed, because a serverless runtime stops at the response. */
function optional(work: Promise<unknown>, verb: string, ttl: number, { report, arrived }: Context): Promise<void> {
  const failed = (cause: Error) => report(new Error(`a holder was not ${verb}: ${cause.message}`, { cause }));
  const deadline = arrived + Math.min(ttl / 6, DIRECT_TIMEOUT) / 2;
  return briefly(work.catch(failed), Math.max(deadline - performance.now(), 0));
}
