// A page that waits for a lock through the endpoint, and holds it until it is told to stop.
import { LockManager, http } from "tenure/http";

const store = http("/locks");
const locks = new LockManager(store, { ttl: 12_000, onError() {} });
let [state, proof] = ["idle", undefined];

async function hold(lease) {
  addEventListener("pagehide", () => lease.release());
  [state, proof] = ["holding", store.proof(lease)];
  await new Promise((stop) => lease.signal.addEventListener("abort", stop));
  throw lease.signal.reason;
}

Object.assign(globalThis, {
  contend(ttl) {
    state = "waiting";
    locks.request("doc", { ttl }, hold).catch((error) => (state = error.name));
  },
  state: () => state,
  save: async () => (await fetch(`/save?${proof}`, { method: "POST" })).status,
});
