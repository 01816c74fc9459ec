// Leases in a process whose tests replace the clocks and the timers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";

import { Fence, LockManager } from "tenure";

import { memory } from "./portable/memory-store.mjs";

const limit = { timeout: 60_000 };
const { setTimeout: setRealTimeout } = globalThis;
const sleep = (ms) => new Promise((resolve) => setRealTimeout(resolve, ms));

/** Replaces the globals as Jest and Vitest do, until `restore` or the end of the test. */
function fakeTimers(t) {
  const { setTimeout, clearTimeout, performance } = globalThis;
  const { now } = Date;
  const [start, timers] = [now(), new Set()];
  let elapsed = 0;
  Object.assign(globalThis, {
    setTimeout(run, delay) {
      const timer = { run, due: elapsed + delay };
      timers.add(timer);
      return timer;
    },
    clearTimeout: (timer) => timers.delete(timer),
    performance: { now: () => elapsed },
  });
  Date.now = () => start + elapsed;
  const restore = () => {
    Object.assign(globalThis, { setTimeout, clearTimeout, performance });
    Date.now = now;
  };
  // Nothing else keeps the process alive.
  const alive = setInterval(() => {}, 1_000);
  t.after(() => (restore(), clearInterval(alive)));
  return {
    restore,
    skip: (ms) => (elapsed += ms),
    runNext() {
      const [timer] = [...timers].toSorted((one, other) => one.due - other.due);
      timers.delete(timer);
      elapsed = Math.max(elapsed, timer.due);
      timer.run();
    },
  };
}

/** Resolves when `store` gets its next renewal. */
const renewal = (store) => new Promise((resolve) => (store.fault = ({ kind }) => void (kind === "renew" && resolve())));

test("an hour that a test skipped does not stop the clock for later leases", limit, async (t) => {
  const [fake, store] = [fakeTimers(t), memory()];
  const locks = new LockManager(store, { ttl: 12_000 });
  await locks.request("before", () => {});
  fake.skip(3_600_000);
  await locks.request("after", () => {});
  fake.restore();
  await locks.request("real", () => renewal(store));
});

test("a lease is renewed after its fake timer has been discarded", limit, async (t) => {
  const [fake, store] = [fakeTimers(t), memory()];
  const lease = await new LockManager(store, { ttl: 12_000 }).acquire("nightly");
  const aborted = once(lease.signal, "abort");
  fake.restore();
  // The jump to the real clock may end the lease, but not in silence.
  await Promise.race([renewal(store), aborted]);
  await lease.release();
});

test("a lease expires in real time while fake timers stand still", limit, async (t) => {
  fakeTimers(t);
  const store = memory();
  const lease = await new LockManager(store, { ttl: 12_000 }).acquire("nightly");
  store.fault = ({ kind }) => kind === "renew" && new Promise(() => {});
  await sleep(12_100);
  assert.throws(() => lease.check(), { reason: "expired" });
});

test("a lease expires when a test skips its TTL", limit, async (t) => {
  const fake = fakeTimers(t);
  const lease = await new LockManager(memory(), { ttl: 60_000 }).acquire("nightly");
  fake.skip(60_000);
  assert.throws(() => lease.check(), { reason: "expired" });
});

test("with a clock that only catches up timer by timer, as in Workers, only a fence protects", limit, async (t) => {
  const [fake, store, fence] = [fakeTimers(t), memory(), new Fence()];
  const lease = await new LockManager(store, { ttl: 60_000 }).acquire("nightly");
  // The holder has computed for longer than its TTL, and another one has taken over.
  store.holders.clear();
  fence.install(2n);
  fake.runNext();
  assert.throws(() => fence.admit(lease.token), { name: "StaleTokenError" });
  while (!lease.signal.aborted) {
    fake.runNext();
    await turn();
  }
  assert.equal(lease.signal.reason.reason, "gone");
});
