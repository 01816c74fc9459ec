// What the browser's tests call in a page.
import { LeaseLostError, LockManager, azureBlob, etcd, redis } from "tenure";

import { memory } from "../portable/memory-store.mjs";
import { failures } from "../portable/web-locks.mjs";

const connect = ({ url, token }) => redis(url, { token });
let counting = true;

Object.assign(globalThis, {
  webLocks: (native) => failures(native ? navigator.locks : new LockManager(memory())),

  /** Takes the lock in this page, and gives its token back. */
  inWindow: (store, name) => new LockManager(connect(store)).request(name, (lease) => `${lease.token}`),

  /** The same in a worker. */
  async inWorker(kind, store, name) {
    const worker = {
      dedicated: () => new Worker("/worker.js", { type: "module" }),
      shared: () => new SharedWorker("/worker.js", { type: "module" }).port,
      async service() {
        await navigator.serviceWorker.register("/worker.js", { type: "module" });
        return (await navigator.serviceWorker.ready).active;
      },
    };
    const { port1, port2 } = new MessageChannel();
    const answer = new Promise((resolve) => (port1.onmessage = ({ data }) => resolve(data)));
    (await worker[kind]()).postMessage({ store, name }, [port2]);
    return answer;
  },

  /** Adds 1 to the server's number again and again, by reading and writing, so that only a lock keeps all. Tells how often. */
  async count(store) {
    const locks = new LockManager(connect(store));
    let times = 0;
    for (; counting; times++) {
      await locks.request("number", async () => {
        const number = Number(await (await fetch("/number")).text());
        await fetch("/number", { method: "PUT", body: `${number + 1}` });
      });
      // Somebody else's turn.
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    return times;
  },

  /** Takes a lock in each mode. The page releases them and reloads, in the order that `when` says. */
  async releaseAndReload(kind, store, name, when) {
    const locks = new LockManager({ redis, etcd, azureBlob }[kind](store.url, store), { ttl: 60_000 });
    const modes = locks.guarantees.sharing === "none" ? ["exclusive"] : ["exclusive", "shared"];
    const leases = await locks.acquireAll(modes.map((mode) => ({ name: `${name} ${mode}`, mode })));
    addEventListener(when, () => leases.release());
    setTimeout(() => location.reload(), 100);
    return leases.holdings.map((holding) => holding.name);
  },

  stopCounting() {
    counting = false;
  },

  /** Holds a lease, and notes what this page's own listeners find when it wakes. */
  async hold(store, name) {
    const lease = await new LockManager(connect(store), { ttl: 12_000 }).acquire(name);
    const { signal } = lease;
    const found = [];
    document.addEventListener("resume", () => found.push(signal.aborted));
    globalThis.woken = () => found;
    /** Tries to write. */
    globalThis.write = () => {
      try {
        return `written with ${lease.token}`;
      } catch (error) {
        return error instanceof LeaseLostError ? `${error.name}: ${error.reason}` : `${error}`;
      }
    };
    return write();
  },
});
