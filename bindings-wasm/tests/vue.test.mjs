// Vue wraps an object in a proxy, which has no private fields, unless the object has a `Symbol.toStringTag`.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, etcd, fromFunction, memory, postgres, redis } from "tenure";
import { Election } from "tenure/election";
import { reactive, ref } from "vue";

test("every kind of lease works from a ref, as do its manager and its store", async (t) => {
  const store = memory();
  t.after(store.close);
  const locks = ref(new LockManager(ref(store).value));
  for (const options of [{}, { mode: "shared" }, { limit: 2 }, { oncePer: 60_000 }]) {
    const lease = ref(await locks.value.acquire("draft", options));
    assert.equal(lease.value.signal.aborted, false);
    assert.equal(await lease.value.release(), true);
  }
  const state = reactive({ leases: await locks.value.acquireAll(["a", "b"]), election: new Election(store, "editor") });
  assert.ok(ref(state.leases.get("a")).value.token > 0n);
  assert.equal(await state.leases.release(), true);
  assert.equal(await state.election.campaign("Alice", (leadership) => ref(leadership).value.release()), true);
});

test("no store is wrapped, nor is a copy of one", () => {
  const url = "http://127.0.0.1:1";
  for (const store of [etcd(url), redis(url), postgres({ query() {} }), fromFunction(() => {}), { ...memory() }]) {
    assert.ok(ref(store).value === store);
  }
});

test("no exported class is wrapped", async () => {
  const entries = ["", "/admin", "/cloudflare", "/election", "/quorum", "/ticket"];
  const exported = Object.assign({}, ...(await Promise.all(entries.map((entry) => import(`tenure${entry}`)))));
  // Vue leaves errors alone, and does not run inside a Durable Object.
  const names = Object.keys(exported).filter((name) => /^[A-Z]/.test(name) && !/Error|Object/.test(name));
  const isWrapped = (object) => reactive(object) !== object;
  assert.deepEqual(
    names.filter((name) => isWrapped(Object.create(exported[name].prototype))),
    [],
  );
});
