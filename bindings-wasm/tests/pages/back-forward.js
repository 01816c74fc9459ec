// The page of back-forward.test.mjs. Its HTML has added a `pagehide` listener before Tenure's, which calls `early`.
import * as tenure from "tenure";
import { Election } from "tenure/election";

const timing = { ttl: 600_000 };
const leases = {};
const outcomes = [];
const stop = new AbortController();
let store;
let locks;

const KINDS = {
  plain: (name, work) => locks.request(name, { signal: stop.signal }, work),
  acquired: (name, work) => locks.acquire(name).then(work),
  reader: (name, work) => locks.request(name, { mode: "shared" }, work),
  permit: (name, work) => locks.request(name, { limit: 1 }, work),
  multi: (name, work) => locks.requestAll([`a ${name}`, name], work),
  try: (name, work) => locks.requestAll([`a ${name}`, name], { ifAvailable: true }, work),
  leader: (name, work) => new Election(store, name, timing).campaign("Alice", work),
};

const release = () => Promise.all(Object.values(leases).map((lease) => lease.release()));

Object.assign(globalThis, {
  connect(kind, options) {
    store = tenure[kind](`${location.origin}/store`, options);
    locks = new tenure.LockManager(store, timing);
  },
  /** Resolves at the grant. The work never ends. */
  hold: (kind, name) =>
    new Promise((held) => KINDS[kind](name, (lease) => new Promise(() => held(void (leases[kind] = lease))))),
  finish: (kind, name) => KINDS[kind](name, (lease) => void (leases[kind] = lease)),
  wait(kind, name, label = kind) {
    KINDS[kind](name, () => outcomes.push(label)).catch((error) => outcomes.push(error.name));
  },
  async fail(times) {
    const local = new tenure.LockManager(tenure.memory());
    while (times-- > 0) await local.request("failing", () => Promise.reject(new Error("failed"))).catch(() => {});
  },
  release,
  releaseAt: (event) => (event === "early" ? (globalThis.early = release) : addEventListener(event, release)),
  abortAt: (event) => addEventListener(event, () => stop.abort()),
  aborted: () => Object.keys(leases).filter((kind) => leases[kind].signal.aborted),
  outcomes: () => outcomes,
});
