// The driver's timers and its handling of traps. These tests need Node's mocks.
import assert from "node:assert/strict";
import { test } from "node:test";

import { inner } from "./inner.mjs";
import { memory } from "./portable/memory-store.mjs";

const { LockManager, StoreError } = await inner("entries/index");

const limit = { timeout: 60_000 };

const unanswered = () => {
  throw new StoreError({ kind: "notSent" }, "the cable is cut");
};

test("nobody waits for a release that the store does not answer, nor does the process", limit, async (t) => {
  const store = memory();
  const lease = await new LockManager(store).acquire("nightly");
  store.fault = unanswered;
  const { mock } = t.mock.method(globalThis, "setTimeout");
  assert.equal(await lease.release(), false);
  assert.equal(mock.calls.at(-1).result.hasRef(), false);
  store.fault = undefined;
  // It is sent again, so that the lease does not have to lapse.
  while (store.holders.size > 0) await new Promise((resolve) => setTimeout(resolve, 10));
});

test("a trap ends its own lease and no other", limit, async (t) => {
  const { instance } = await inner("wasm/module");
  const locks = new LockManager(memory());
  const [struck, other] = [await locks.acquire("struck"), await locks.acquire("other")];
  const before = instance();
  const trap = () => {
    throw new WebAssembly.RuntimeError("unreachable");
  };
  t.mock.method(before.bindings.RawMachine.prototype, "handle", trap, { times: 1 });
  assert.equal(await struck.release(), false);
  await assert.rejects(struck.lost(), { reason: "broken" });
  assert.notEqual(instance(), before, "new machines go to a new instance");
  assert.equal(await other.release(), true);
  assert.equal(await locks.request("next", () => "held"), "held");
});

test("a holder looks at the clock each second: timers stand still while a machine sleeps", limit, async (t) => {
  const { mock } = t.mock.method(globalThis, "setTimeout");
  const lease = await new LockManager(memory()).acquire("nightly");
  const [, milliseconds] = mock.calls.at(-1).arguments;
  await lease.release();
  assert.ok(milliseconds <= 1_000, `${milliseconds} ms`);
});

test("a holder in a hidden page has one timer until the renewal, not a chain", limit, async (t) => {
  globalThis.document = { hidden: true };
  t.after(() => delete globalThis.document);
  const { mock } = t.mock.method(globalThis, "setTimeout");
  const lease = await new LockManager(memory(), { ttl: 30_000 }).acquire("nightly");
  const [, milliseconds] = mock.calls.at(-1).arguments;
  await lease.release();
  assert.ok(milliseconds > 5_000, `${milliseconds} ms`);
});
