// Requests that no machine sends, and therefore none times: inspections, and those for a period's record.
import { outlastingFirstConnect } from "../runtime/first-connect.js";
import { unlessAborted } from "./self-check.js";

/** In ms. A fence can take several round trips. */
export const DIRECT_TIMEOUT = 5_000;

/** Sends one request with a timeout. If `caller` aborts first, this rejects with its reason. */
export function askDirectly<T>(send: (signal: AbortSignal) => Promise<T>, caller?: AbortSignal): Promise<T> {
  const reply = outlastingFirstConnect(() => {
    if (caller?.aborted) throw caller.reason;
    return send(AbortSignal.timeout(DIRECT_TIMEOUT));
  });
  return caller ? unlessAborted(caller, () => caller.reason, reply) : reply;
}
