// Makes the holders on a store record who they are.
import { briefly } from "../runtime/briefly.js";
import { encodeRecord, hostName } from "../base/holder-text.js";
import type { PermitStore, Store } from "../base/store.js";
import type { Warn } from "../stores/self-check.js";
import type { Nonce } from "../base/vocabulary.js";
import type { Backend, Identity } from "./backend.js";
import { asDetached } from "./holder.js";

/** How often a record that expires is written again, at a renewal. In ms; see adapters/dialects/src/redis/admin.rs. */
const REFRESH = 30_000;

/** The longest wait for the record before a grant is reported, in ms. It is also limited to a fiftieth of the TTL. */
const MAX_DELAY = 500;

/** Returns the methods of `store` that make the requests for records. Their failures never affect a lease. */
export function recording(
  store: Store | PermitStore,
  backend: Backend,
  label: string | undefined,
  warn: Warn,
): Pick<Store, "ask" | "ticketRecorder"> {
  const held = new Map<string, Identity>();
  const expiring = new Map<Nonce, { identities: Identity[]; due: number }>();
  const failed = (error: Error) => warn(`a holder was not recorded: ${error.message}`);
  const record = (identities: Identity[]) => Promise.all(identities.map((one) => backend.record(one).catch(failed)));

  const ask: Store["ask"] = async (call) => {
    const { lock: name, request } = call;
    const known = expiring.get(request.nonce);
    const asked = store.ask(call);
    if (known && request.kind === "release") {
      expiring.delete(request.nonce);
      // If this fails, the record expires.
      await Promise.allSettled([asked, ...known.identities.map((one) => briefly(backend.forget!(one), MAX_DELAY))]);
    }
    const reply = await asked;
    // A lock endpoint's calls are finished from the start, and it writes its own record.
    if (reply.kind === "granted" && !call.finished?.aborted) {
      const { nonce, token } = reply;
      const text = encodeRecord(hostName(), globalThis.process?.pid ?? 0, label);
      const grants = [{ name, nonce, token }, ...("slotOf" in store ? [store.slotOf(token)] : [])];
      const identities = grants.map((grant) => ({ ...grant, record: text }));
      if (call.finished) {
        held.set(`${token} ${name}`, identities[0]!);
        call.finished.addEventListener("abort", () => held.delete(`${token} ${name}`));
      }
      if (backend.forget) {
        // The first renewal refreshes it in any case, because a fair queue grants a short TTL.
        expiring.set(nonce, { identities, due: 0 });
        call.finished?.addEventListener("abort", () => expiring.delete(nonce));
      }
      await briefly(record(identities), "term" in request ? Math.min(request.term / 50_000, MAX_DELAY) : 0);
    } else if (reply.kind === "renewed" && known && performance.now() >= known.due) {
      known.due = performance.now() + REFRESH;
      void record(known.identities);
    }
    return reply;
  };
  return {
    ask,
    ticketRecorder(name, token) {
      const one = held.get(`${token} ${name}`);
      return one && (() => briefly(record([{ ...one, record: asDetached(one.record) }]), MAX_DELAY));
    },
  };
}
