// `tenure/testing` on data in memory.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { Fence, LockManager, memory } from "tenure";
import { ExplorationError, checkpoint, explorePauses, lose } from "tenure/testing";

import { bundle } from "./downloads.mjs";

const limit = { timeout: 300_000 };

const MISTAKES = [
  "lease check only",
  "no install",
  "install after read",
  "fence apart from write",
  "rejection ignored",
];

const nothing = () => {};
const hold = (store) => new LockManager(store).request("account", () => checkpoint("held"));
const unchecked = (options) =>
  explorePauses({ setup: nothing, work: hold, check: nothing, isBlocked: () => false, ...options });

function exploreDeposit(mistake, options) {
  let balance, fence;

  async function deposit(lease) {
    const { token } = lease;
    await checkpoint("install");
    if (!["no install", "install after read"].includes(mistake)) fence.install(token);
    await checkpoint("read");
    const read = balance;

    await checkpoint("check");
    if (mistake === "install after read") fence.install(token);
    lease.check();

    await checkpoint("write");
    if (mistake === "rejection ignored" && token < fence.highest) return;
    if (mistake !== "lease check only") fence.admit(token);
    if (mistake === "fence apart from write") await checkpoint("write later");
    balance = read + 1;
  }

  return unchecked({
    setup() {
      balance = 0;
      fence = new Fence();
    },
    work: (store) => new LockManager(store).request("account", deposit),
    check(paused, rival) {
      const made = paused.ok + rival.ok;
      assert.ok(balance >= made && balance <= made + (paused.kind === "lease_lost"), `the balance is ${balance}`);
    },
    ...options,
  });
}

test("a correct deposit passes", limit, async () => {
  assert.deepEqual(await exploreDeposit(), { schedules: 40, blocked: 0 });
});

for (const mistake of MISTAKES) {
  test(`the mistake "${mistake}" is found and replayed`, limit, async () => {
    const found = await exploreDeposit(mistake).then(assert.fail, (error) => error);
    assert.ok(found instanceof ExplorationError && found.cause instanceof assert.AssertionError, found);
    assert.match(found.message, /^the check failed after A/);

    await assert.rejects(exploreDeposit(mistake, { replay: found.replay }), { message: found.message });
  });
}

test("the check waits for a callback that outlives its request", limit, async () => {
  let running = 0;
  const kinds = [];
  const slowly = async () => {
    running++;
    await checkpoint();
    await setImmediate();
    await checkpoint();
    await setImmediate();
    running--;
  };

  await unchecked({
    work: (store) => new LockManager(store).request("account", slowly),
    check: (paused) => (kinds.push(paused.kind), running === 0),
  });
  assert.deepEqual(kinds.slice(1), Array.from({ length: 6 }, () => ["returned", "lease_lost"]).flat());
});

test("any other error fails, also in a callback that outlives its request", limit, async () => {
  const bug = new TypeError("a bug");
  const failsAfterLoss = async ({ signal }) => {
    await checkpoint();
    await setImmediate();
    if (signal.aborted) throw bug;
  };

  const work = (store) => new LockManager(store).request("account", failsAfterLoss);
  await assert.rejects(unchecked({ work }), { message: /A failed with: TypeError/, replay: "1.1.aware", cause: bug });
  await assert.rejects(unchecked({ rival: () => Promise.reject() }), /B ended with an unexpected error/);
});

test("every kind of lock is taken over", limit, async () => {
  const held = () => checkpoint();
  for (const request of [
    (locks) => locks.request("account", { limit: 1 }, held),
    (locks) => locks.request("account", { mode: "shared" }, held),
    (locks) => locks.requestAll(["other", "account"], held),
  ]) {
    const kinds = new Set();
    const check = (paused) => void kinds.add(paused.kind);
    const report = await unchecked({ work: (store) => request(new LockManager(store)), rival: hold, check });
    assert.deepEqual([report, [...kinds]], [{ schedules: 4, blocked: 0 }, ["returned", "lease_lost"]]);
  }
});

test("a side that waits for the lock lets its holder go on", limit, async () => {
  const work = (store) => checkpoint("before the lock").then(() => hold(store));
  assert.deepEqual(await unchecked({ work }), { schedules: 9, blocked: 1 });
});

test("a test that proves nothing fails, and bad options name their cause", limit, async () => {
  const loopForever = async () => {
    for (;;) await checkpoint();
  };

  for (const [options, message] of [
    [{ work: () => hold(memory()) }, /took no lock/],
    [{ work: (store) => new LockManager(store).request("account", nothing) }, /no checkpoint/],
    [{ rival: nothing }, /no rival/],
    [{ check: () => false }, /without any pause.*it returned false/s],
    [{ check: () => 0 }, /it returned 0/],
    [{ work: (store) => new LockManager(store).request("account", () => void checkpoint()) }, /await each/],
    [{ maxSchedules: 3 }, /more than 3.*maxSchedules.*has 1 point,.*3 done, 4 expected/s],
    [{ timeout: 0 }, /timeout/],
    [{ work: (store) => new LockManager(store).request("account", loopForever) }, /passed 10000 points/],
    [{ check: undefined }, /check must be a function/],
    [{ is_blocked: nothing }, /no option "is_blocked"/],
    [{ isBlocked: () => ({ rows: [] }) }, /must return a boolean/],
    [{ database: { query: nothing } }, /must be a Pool of pg/],
    [{ replay: "soon" }, /replay must be/],
    [{ timeout: -1 }, /timeout/],
  ]) {
    await assert.rejects(unchecked(options), message);
  }
});

test("a lease is lost at once, and its manager can acquire it again", limit, async () => {
  const store = memory();
  const locks = new LockManager(store);
  assert.equal(lose(store, "job"), false);

  const lease = await locks.acquire("job");
  const waiter = locks.acquire("job");
  assert.equal(lose(store, "job"), true);
  assert.throws(() => lease.check(), { name: "LeaseLostError", reason: "sessionLost" });
  assert.equal(lease.signal.aborted, true);

  assert.equal((await waiter).token, 2n);
  assert.equal(lose(locks, "job"), true);
  assert.equal(await locks.request("job", { ifAvailable: true }, ({ token }) => token), 3n);

  const readers = await Promise.all([1, 2].map(() => locks.acquire("job", { mode: "shared" })));
  lose(store, "job");
  assert.ok(readers.every(({ signal }) => signal.aborted));
  assert.throws(() => lose({ ask: nothing }, "job"), /memory\(\)/);
});

test("it works in CommonJS, and is in no bundle of a program", limit, async () => {
  const require = createRequire(import.meta.url);
  const [tenure, testing] = [require("tenure"), require("tenure/testing")];
  const work = (store) => new tenure.LockManager(store).request("account", () => testing.checkpoint());
  const report = await testing.explorePauses({ setup: nothing, work, check: nothing, isBlocked: () => false });
  assert.equal(report.schedules, 4);

  const { files } = await bundle('export * from "tenure";', "page");
  assert.doesNotMatch(Buffer.from(files[0].contents).toString(), /exploration/i);
});
