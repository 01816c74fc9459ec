// The package without its module, alone in a process: whatever loads the other would give it one.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";

import { Fence, Lease, LockManager, LockObject, durableObject, etcd, init } from "tenure/slim";

import { fencedMemory, memory } from "./portable/memory-store.mjs";

test("the slim package says what it lacks, until it has it", async () => {
  assert.throws(() => new Fence().admit(1n), /call init\(\) first/);
  const bytes = await readFile(new URL(import.meta.resolve("tenure/lease.wasm")));
  init(new WebAssembly.Module(bytes));
  new Fence().admit(1n);
  assert.throws(() => new Fence(2n).admit(1n), { name: "StaleTokenError" });
  assert.throws(() => new Lease({ term: 1 }), RangeError);
  assert.equal(await new LockManager(memory()).request("nightly", (lease) => lease.token), 1n);
  const locks = new LockManager(fencedMemory());
  const run = () => locks.request("job", { atLeast: 3_600_000, atMost: 600_000 }, Boolean);
  assert.deepEqual([await run(), await run()], [true, false]);
  assert.equal(await locks.request("exports", { limit: 1, slotsOnly: true }, (permit) => permit.slot), 0);
  const store = etcd("http://127.0.0.1", { fetch: () => assert.fail("it sent a request") });
  await assert.rejects(new LockManager(store).acquire("nightly"), /module is missing: pass tenure.wasm to init/);
  const object = new LockObject({ storage: { get: async () => {}, put: () => assert.fail("it stored something") } });
  const namespace = {
    idFromName() {},
    get: () => ({ fetch: (url, request) => object.fetch(new Request(url, request)) }),
  };
  await assert.rejects(new LockManager(durableObject(namespace)).acquire("a", { mode: "shared" }), /module is missing/);

  // This entry point brings the complete module along.
  const { Quorum } = await import("tenure/quorum");
  assert.equal(new Quorum(3).poll().kind, "wait");
});
