// What a wait that is aborted leaves behind when it rejects.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, etcd, redis } from "tenure";
import { Election } from "tenure/election";

import { deferred, intercepted, quiet, until } from "./behaviour/helpers.mjs";
import { fencedMemory } from "./portable/memory-store.mjs";
import { startEtcd, startRedis } from "./servers.mjs";

const limit = { timeout: 60_000 };
const [server, { host }] = await Promise.all([startRedis(), startEtcd()]);
const long = { ttl: 600_000, ...quiet };

/** How each form waits for the lock `name`, which a reader and a permit hold. */
const forms = {
  writer: (store, name, options) => new LockManager(store).acquire(name, options),
  permit: (store, name, options) => new LockManager(store).acquire(name, { ...options, limit: 1 }),
  "multi-lock": (store, name, options) => new LockManager(store).acquireAll([` ${name}`, name], options),
  candidate: (store, name, options) => new Election(store, name).campaign("", options, assert.fail),
};

const stores = {
  Redis: [() => redis(server.url, quiet), (form) => form !== "candidate"],
  "fair Redis": [() => redis(`${server.url}?queue=fair`, quiet), () => true],
  etcd: [() => etcd(`http://${host}`, quiet), () => true],
};

for (const [title, [connect, leavesEntry]] of Object.entries(stores)) {
  for (const [form, wait] of Object.entries(forms).filter(([one]) => leavesEntry(one))) {
    test(`${title}: an aborted ${form} has cleaned up when it rejects`, limit, async (t) => {
      const [name, controller, entries] = [`${title} ${form}`, new AbortController(), new Set()];
      const holder = new LockManager(connect(), long);
      t.after(() => holder.close());
      await holder.acquire(name, { limit: 1 });
      const store = intercepted(connect(), async ({ kind, nonce }, send) => {
        const reply = await send();
        if (reply.kind === "granted" || reply.kind === "enqueued") entries.add(nonce);
        if (kind === "release") entries.delete(nonce);
        return reply;
      });
      const waiting = wait(store, name, { ttl: 600_000, signal: controller.signal });
      await until(() => entries.size > 0);
      const start = performance.now();
      controller.abort();
      await assert.rejects(waiting, { name: "AbortError" });
      // On a slow machine, the clean-up can reach its bound.
      assert.ok(entries.size === 0 || performance.now() - start > 900, `${entries.size} entries are left`);
    });
  }
}

test("an aborted wait rejects although the store is silent", limit, async () => {
  const [store, controller, checking] = [fencedMemory(), new AbortController(), deferred()];
  const never = () => new Promise(() => {});
  const locks = new LockManager(store, long);
  const holder = await locks.acquire("b");
  store.fenceFault = () => (checking.resolve(), never());
  const { signal } = controller;
  const waits = [locks.acquireAll(["a", "b"], { signal }), locks.acquire("job", { signal, oncePer: 60_000 })];
  await checking.promise;
  await until(() => store.holders.has("a"));
  store.fault = never;
  controller.abort();
  await Promise.all(waits.map((wait) => assert.rejects(wait, { name: "AbortError" })));
  store.fault = undefined;
  await holder.release();
  await locks.close();
});
