// Writes and erases holder records. A failure is only reported, and a slow store delays the response only briefly.
import { briefly } from "../runtime/briefly.js";
import { DIRECT_TIMEOUT } from "../stores/direct-request.js";
import type { Nonce } from "../base/vocabulary.js";
import type { Grant } from "./backend.js";
import type { Context } from "./context.js";
import { type PageRecord, writeRecord } from "./record.js";

/** The longest wait for an erasure, and the shortest timeout of either write, in ms. */
const BRIEF = 500;

/** Waits until half of the page's timeout has passed, and after a slow hook still for a fiftieth of the TTL. */
export function recordHolder(grant: Grant, record: PageRecord, ttl: number, context: Context): Promise<void> {
  const left = context.arrived + Math.min(ttl / 6, DIRECT_TIMEOUT) / 2 - performance.now();
  const wait = Math.ceil(Math.max(left, Math.min(ttl / 50, BRIEF)));
  const written = context.backend.record(grant, writeRecord(grant.nonce, record), timeoutFor(wait, context));
  return optional(written, "recorded", wait, context);
}

export async function eraseHolder(name: string, nonce: Nonce, context: Context): Promise<void> {
  const erased = context.backend.erase?.(name, nonce, timeoutFor(BRIEF, context));
  if (erased) await optional(erased, "erased", BRIEF, context);
}

/** A timeout frees a place in a pool, but would disturb the other requests on a shared connection. */
function timeoutFor(wait: number, { backend }: Context): AbortSignal {
  return AbortSignal.timeout(backend.pooled ? Math.max(wait, BRIEF) : DIRECT_TIMEOUT);
}

/** Waits for `work` for at most `wait` ms, because a serverless runtime stops at the response. */
function optional(work: Promise<unknown>, verb: string, wait: number, { report }: Context): Promise<void> {
  const failed = (cause: Error) => report(new Error(`a holder was not ${verb}: ${cause.message}`, { cause }));
  return briefly(work.catch(failed), wait);
}
