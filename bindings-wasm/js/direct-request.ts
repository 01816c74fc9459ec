// Requests that no machine sends, and therefore none times: inspections, and those for a period's record.
import { unlessAborted } from "./stores/self-check.js";

/** In ms. A fence can take several round trips. */
const TIMEOUT = 5_000;

/** Sends one request with a timeout. If `caller` aborts first, this rejects with its reason. */
export async function askDirectly<T>(send: (signal: AbortSignal) => Promise<T>, caller?: AbortSignal): Promise<T> {
  if (caller?.aborted) throw caller.reason;
  const reply = send(AbortSignal.timeout(TIMEOUT));
  return caller ? unlessAborted(caller, () => caller.reason, reply) : reply;
}
