// An hour's use: node --expose-gc --test memory.test.mjs
import assert from "node:assert/strict";
import { memoryUsage } from "node:process";
import { test } from "node:test";

import { Lease, LockManager, fromFunction } from "tenure";

const CYCLES = 100_000;

/** The first collection only schedules some clean-up, such as the release of an instance's memory. */
async function collectGarbage() {
  for (let collection = 0; collection < 2; collection++) {
    // What a finished timer or an aborted signal still holds goes with the next turn.
    await new Promise((resolve) => setTimeout(resolve, 10));
    globalThis.gc();
  }
}

test("what a Worker's runtime has cancelled leaves no memory behind", async (t) => {
  // Its timers never come, nor does any answer.
  const { setTimeout } = globalThis;
  globalThis.setTimeout = () => 0;
  t.after(() => (globalThis.setTimeout = setTimeout));
  const cancelled = () => {
    const store = fromFunction(() => new Promise(() => {}));
    void new LockManager(store).acquire("nightly");
    return new WeakRef(store);
  };
  const store = cancelled();
  await new Promise((resolve) => setImmediate(resolve));
  globalThis.gc();
  assert.equal(store.deref(), undefined);
});

test(`${CYCLES} leases leave no memory behind`, { timeout: 300_000 }, async () => {
  let token = 0n;
  const store = fromFunction(async ({ request: { kind, nonce, term } }) =>
    kind === "acquire"
      ? { kind: "granted", nonce, token: ++token, promise: { kind: "term", term } }
      : { kind: "released" },
  );
  const locks = new LockManager(store);
  const use = async (cycles) => {
    for (let cycle = 0; cycle < cycles; cycle++) await locks.request(`lock ${cycle}`, () => {});
    await collectGarbage();
    const { heapUsed, arrayBuffers, external } = memoryUsage();
    return heapUsed + arrayBuffers + external;
  };
  const before = await use(CYCLES / 10);
  const after = await use(CYCLES);
  assert.equal(token, BigInt(CYCLES + CYCLES / 10));
  assert.ok(after - before < 1_000_000, `${after - before} bytes more than before`);
});

test("machines that are dropped need no free()", async () => {
  const kept = new Lease();
  const use = async (machines) => {
    for (let made = 0; made < machines; made++) new Lease().poll();
    await collectGarbage();
    return memoryUsage().external;
  };
  const before = await use(10_000);
  const after = await use(50_000);
  // Leaked, they would take over 20 MB. The instance in use may be nearly full.
  assert.ok(after - before < 4_000_000, `${after - before} bytes more than before`);
  assert.equal(kept.poll().kind, "wait");
});
