// The warning for a request that waits behind a lease of its own manager, in virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";

import { between, forSeeds, installFakeTime, now, sleep } from "./simulation/time.mjs";

installFakeTime();
const { LockManager, memory } = await import("tenure");

const TTL = 6_000;
const SHARED = { mode: "shared" };

function setUp(store = memory()) {
  const warnings = [];
  const locks = new LockManager(store, { ttl: TTL, onWarning: (text) => warnings.push({ text, at: now() }) });
  return { locks, warnings };
}

/** Leaves out the warnings that any long wait gets. */
const ofNesting = (warnings) => warnings.filter(({ text }) => !text.startsWith("still waiting"));

for (const [title, outer, inner] of [
  ["a lock in itself", {}, {}],
  ["a writer in a reader", SHARED, {}],
  ["a reader in a writer", {}, SHARED],
  ["a permit in a lock", {}, { limit: 2 }],
  ["a permit in the only permit", { limit: 1 }, { limit: 1 }],
  ["a slot in the only slot", { limit: 1, slotsOnly: true }, { limit: 1, slotsOnly: true }],
]) {
  test(`${title} gets one warning after a TTL, and is still served`, () =>
    forSeeds(5, async () => {
      const { locks, warnings } = setUp();
      const lease = await locks.acquire("order:7", outer);
      await sleep(between(0, 2 * TTL));

      const began = now();
      const nested = [1, 2].map(() => locks.request("order:7", inner, () => "served"));
      await sleep(5 * TTL);
      await lease.release();
      assert.deepEqual(await Promise.all(nested), ["served", "served"]);

      assert.equal(warnings.length, 1);
      assert.match(warnings[0].text, /"order:7".*nesting/);
      const waited = warnings[0].at - began;
      assert.ok(waited >= TTL && waited <= 1.5 * TTL, `it came after ${waited} ms`);
    }));
}

test("a manager warns of ten names at most", () =>
  forSeeds(1, async () => {
    const { locks, warnings } = setUp();
    const twoHolders = (name) => Promise.all([1, 2].map(() => locks.request(name, () => sleep(2 * TTL))));
    await Promise.all(Array.from({ length: 30 }, (_, number) => twoHolders(`order:${number}`)));
    assert.equal(warnings.length, 10);
  }));

test("a long queue of shorter leases gets no warning of nesting", () =>
  forSeeds(10, async () => {
    const { locks, warnings } = setUp();
    const work = () => sleep(between(TTL / 2, TTL - 100));
    await Promise.all(Array.from({ length: 8 }, () => locks.request("job", work)));
    assert.deepEqual(ofNesting(warnings), []);
  }));

test("a semaphore that keeps serving beside one long holder gets no warning of nesting", () =>
  forSeeds(10, async () => {
    const { locks, warnings } = setUp();
    const permit = await locks.acquire("pool", { limit: 2 });
    const work = () => sleep(between(TTL / 4, TTL / 2));
    await Promise.all(Array.from({ length: 12 }, () => locks.request("pool", { limit: 2 }, work)));
    await permit.release();
    assert.deepEqual(ofNesting(warnings), []);
  }));

test("a permit that has its slot, and waits for another manager's lock, gets no warning of nesting", () =>
  forSeeds(1, async () => {
    const store = memory();
    const { locks, warnings } = setUp(store);
    const lease = await setUp(store).locks.acquire("pool");
    const waiting = locks.request("pool", { limit: 2 }, () => {});

    await sleep(3 * TTL);
    await lease.release();
    await waiting;
    assert.deepEqual(ofNesting(warnings), []);
  }));

test("a wait behind another manager, or one that has ended, gets no warning of nesting", () =>
  forSeeds(3, async () => {
    const store = memory();
    const [holder, waiter] = [setUp(store), setUp(store)];
    const lease = await holder.locks.acquire("job");
    const waiting = waiter.locks.request("job", () => {});
    await assert.rejects(holder.locks.acquire("job", { signal: AbortSignal.timeout(TTL / 2) }));

    await sleep(3 * TTL);
    await lease.release();
    await waiting;
    assert.deepEqual([holder.warnings, ofNesting(waiter.warnings)], [[], []]);
  }));
