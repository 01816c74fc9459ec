// Makes the holders on a store record who they are.
import type { Store } from "../store.js";
import type { Warn } from "../stores/self-check.js";
import type { Nonce } from "../vocabulary.js";
import type { Backend, Identity } from "./backend.js";
import { encodeRecord } from "./holder.js";

/** How often a record that expires is written again, at a renewal. In ms; see adapters/dialects/src/redis/admin.rs. */
const REFRESH = 30_000;

/** The longest wait for the record before a grant is reported, in ms. It is also limited to a fiftieth of the TTL. */
const MAX_DELAY = 500;

/** Returns `store.ask` with the requests for records. Their failures never affect a lease. */
export function recording(store: Store, backend: Backend, label: string | undefined, warn: Warn): Store["ask"] {
  const expiring = new Map<Nonce, Identity & { due: number }>();
  const record = (identity: Identity) =>
    backend.record(identity).catch((error: Error) => warn(`a holder was not recorded: ${error.message}`));

  return async (call) => {
    const { lock: name, request } = call;
    const known = expiring.get(request.nonce);
    const asked = store.ask(call);
    if (known && request.kind === "release") {
      expiring.delete(request.nonce);
      // If this fails, the record expires.
      await Promise.allSettled([asked, briefly(backend.forget!(known), MAX_DELAY)]);
    }
    const reply = await asked;
    if (reply.kind === "granted") {
      const { nonce, token } = reply;
      const identity = { name, nonce, token, record: encodeRecord(hostName(), globalThis.process?.pid ?? 0, label) };
      if (backend.forget && !call.finished?.aborted) {
        // The first renewal refreshes it in any case, because a fair queue grants a short TTL.
        expiring.set(nonce, { ...identity, due: 0 });
        call.finished?.addEventListener("abort", () => expiring.delete(nonce));
      }
      await briefly(record(identity), "term" in request ? Math.min(request.term / 50_000, MAX_DELAY) : 0);
    } else if (reply.kind === "renewed" && known && performance.now() >= known.due) {
      known.due = performance.now() + REFRESH;
      void record(known);
    }
    return reply;
  };
}

/** Waits until `work` has ended in any way, for at most `limit` ms. */
function briefly(work: Promise<unknown>, limit: number): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, limit);
    const ended = () => (clearTimeout(timer), resolve());
    work.then(ended, ended);
  });
}

function hostName(): string {
  try {
    return globalThis.process?.getBuiltinModule?.("node:os").hostname() ?? globalThis.location?.hostname ?? "";
  } catch {
    // Deno needs a permission for it.
    return "";
  }
}
