// What readers, permits, multi-locks and periods do on any store: arguments, losses and limits.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import { LeaseLostError, LockManager, SharedFence, TimeLimitError } from "tenure";

import { deferred, until } from "./behaviour/helpers.mjs";
import { groupCases } from "./behaviour/sharing.mjs";
import { memory } from "./portable/memory-store.mjs";
import { skipper } from "./skip-time.mjs";

const patience = { timeout: 60_000 };
const never = () => assert.fail("it ran");

test("options that are wrong, or that the store lacks, are refused", patience, async () => {
  const locks = new LockManager(memory());
  assert.deepEqual(locks.guarantees, { sharing: "none", fences: false });
  for (const [options, name, message] of [
    [{ limit: 2 }, "NotSupportedError", /slotsOnly: true/],
    [{ oncePer: 1_000 }, "NotSupportedError", /no fences/],
    [{ limit: 129, slotsOnly: true }, "RangeError", /from 1 to 128/],
    [{ limit: 1.5 }, "RangeError", /whole number/],
    [{ limit: 2, mode: "shared" }, "TypeError", /cannot be combined/],
    [{ slotsOnly: true }, "TypeError", /needs a limit/],
    [{ oncePer: 60 }, "RangeError", /whole seconds/],
    [{ oncePer: 1_000, atLeast: 1_000 }, "TypeError", /cannot be combined/],
    [{ oncePer: 1_000, limit: 2, slotsOnly: true }, "TypeError", /an exclusive lock/],
    [{ noRetry: true }, "TypeError", /need oncePer/],
    [{ atMost: 0 }, "RangeError", /more than 0/],
  ]) {
    await assert.rejects(locks.request("a", options, never), { name, message });
    await assert.rejects(locks.acquire("a", options), { name, message });
  }
  await assert.rejects(locks.requestAll("ab", never), /must be an array/);
  await assert.rejects(locks.requestAll([], never), /at least one/);
  await assert.rejects(locks.requestAll(["1", 1], never), /same name twice/);
  await assert.rejects(locks.requestAll([{ name: "a", mode: "shared" }], never), /no shared mode/);
});

test("a multi-lock takes its names in the order of their UTF-8 bytes", patience, async () => {
  const store = memory();
  await new LockManager(store).requestAll(["😀", "\uff5e", "ab", "a"], ({ holdings }) => {
    assert.deepEqual([...store.holders.keys()], ["a", "ab", "\uff5e", "😀"]);
    assert.equal(holdings[0].token, 4n);
  });
});

test("a multi-lock that loses one name keeps the others until its work has stopped", patience, async () => {
  const store = memory();
  const work = deferred();
  let leases;
  const request = new LockManager(store, { ttl: 12_000 }).requestAll(["a", "b"], (given) => {
    leases = given;
    store.holders.delete("a");
    return work.promise;
  });
  await assert.rejects(request, { name: "LeaseLostError", lock: "a" });
  assert.ok(leases.signal.aborted && store.holders.has("b"));
  assert.throws(() => leases.get("b").token, LeaseLostError);
  work.resolve();
  await until(() => store.holders.size === 0);
});

test("a multi-lock starts again after a loss while it waits, and keeps nothing after an abort", patience, async () => {
  const store = memory();
  const blocker = await new LockManager(store).acquire("b");
  const giveUp = new AbortController();
  const request = new LockManager(store, { ttl: 12_000 }).requestAll(["a", "b"], { signal: giveUp.signal }, never);
  await until(() => store.holders.delete("a"));
  await until(() => store.holders.has("a"));
  giveUp.abort();
  await assert.rejects(request, { name: "AbortError" });
  assert.deepEqual([...store.holders.keys()], ["b"]);
  await blocker.release();
});

test("many requests of one manager share the permits", patience, async () => {
  const [store, busy] = [memory(), new Set()];
  const [locks, full] = [new LockManager(store), deferred()];
  const use = async ({ slot }) => {
    assert.ok(slot < 12 && !busy.has(slot));
    if (busy.add(slot).size === 12) full.resolve();
    await full.promise;
    busy.delete(slot);
  };
  await Promise.all(Array.from({ length: 60 }, () => locks.request("a", { limit: 12, slotsOnly: true }, use)));
  await until(() => store.holders.size === 0);
});

test("atMost stops a job that hangs, and releases its lock", patience, async () => {
  const store = memory();
  let lease;
  const hang = (given) => ((lease = given), new Promise(() => {}));
  await assert.rejects(new LockManager(store).request("a", { atMost: 200 }, hang), TimeLimitError);
  assert.ok(lease.signal.reason instanceof TimeLimitError);
  assert.throws(() => lease.token, /at most 200 ms/);
  assert.equal(store.holders.size, 0);

  const warned = await new LockManager(store).acquire("a", { atMost: 20_000, grace: 100, ttl: 60_000 });
  assert.equal(warned.signal.aborted, false);
  await warned.release();
  const leases = await new LockManager(store).acquireAll(["a", "b"], { atMost: 200 });
  if (!leases.signal.aborted) await once(leases.signal, "abort");
  await until(() => store.holders.size === 0);
});

test("at_most_starts_at_the_last_grant", patience, async (t) => {
  const [skip, store] = [skipper(t), memory()];
  const blocker = await new LockManager(store, { ttl: 3_600_000 }).acquire("b");
  const acquiring = new LockManager(store, { ttl: 3_600_000 }).acquireAll(["a", "b"], { atMost: 200_000 });
  await until(() => store.holders.has("a"));
  const { token } = store.holders.get("a");
  skip(300_000);
  await blocker.release();
  const leases = await acquiring;
  skip(100_000);
  assert.deepEqual([leases.signal.aborted, leases.get("a").token], [false, token]);
  skip(100_000);
  assert.throws(() => leases.check(), TimeLimitError);
  await leases.release();
});

/** Checks that a lease with a limit of 600 s is warned between `quiet` and `warned` ms after its grant. */
async function checkWarning(skip, [defaults, options], quiet, warned) {
  const store = memory();
  const locks = new LockManager(store, { ttl: 3_600_000, ...defaults });
  const lease = await locks.acquire("a", { atMost: 600_000, ...options });
  skip(quiet);
  assert.equal(lease.signal.aborted, false);
  skip(warned - quiet);
  assert.ok(lease.signal.reason instanceof TimeLimitError);
  lease.check();
  skip(600_000 - warned);
  assert.throws(() => lease.check(), TimeLimitError);
  await until(() => store.holders.size === 0);
}

test("at_most_warns_one_grace_before", patience, async (t) => {
  const skip = skipper(t);
  await checkWarning(skip, [], 590_000, 595_000);
  await checkWarning(skip, [{ grace: 100_000 }], 480_000, 500_000);
  await checkWarning(skip, [{ grace: 100_000 }, { grace: 200_000 }], 380_000, 400_000);
  await checkWarning(skip, [{ grace: 400_000 }], 180_000, 200_000);
});

test("at_most_within_the_grace: the grace period is shortened to half of the limit", patience, async (t) => {
  const skip = skipper(t);
  for (const grace of [600_000, 700_000]) await checkWarning(skip, [{}, { grace }], 280_000, 300_000);
  const lease = await new LockManager(memory()).acquire("a", { atMost: 1e-6 });
  await assert.rejects(Promise.all([lease.lost(), until(() => lease.signal.aborted)]), TimeLimitError);
});

test("a_newcomer_does_not_overtake_waiters in a custom store", patience, () => {
  const store = memory();
  return groupCases["a_newcomer_does_not_overtake_waiters that cannot compete"](() => store, "a");
});

test("a shared fence rejects deposed readers and writers, but no reader because of another", () => {
  let fence = new SharedFence();
  fence.install(3n);
  fence.installRead(5n);
  fence = new SharedFence(fence.highest, fence.note);
  fence.installRead(4n);
  fence.admitRead(4n);
  assert.throws(() => fence.admit(3n), { name: "StaleTokenError", highest: 5n });
  assert.throws(() => fence.installRead(2n), { name: "StaleTokenError", highest: 3n });
  fence.install(6n);
  assert.throws(() => fence.admitRead(5n), { name: "StaleTokenError", highest: 6n });
});
