// The warning for a wait that has lasted a whole TTL, in virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";

import { forSeeds, installFakeTime, now, sleep } from "./simulation/time.mjs";

installFakeTime();
const { LockManager, memory } = await import("tenure");
const { Election } = await import("tenure/election");

const TTL = 6_000;
const MINUTE = 60_000;
const SHARED = { mode: "shared" };
const noWork = () => {};

/** Runs `scenario` once the warnings of earlier tests no longer count. */
function withWarnings(scenario) {
  return forSeeds(1, async () => {
    await sleep(MINUTE);
    const began = now();
    const store = memory();
    const warnings = [];
    const options = { ttl: TTL, onWarning: (text) => warnings.push({ text, at: now() - began }) };
    const manager = (others) => new LockManager(store, { ...options, ...others });
    await scenario({ store, options, manager, warnings });
  });
}

for (const [title, held, wanted] of [
  ["a lock", {}, {}],
  ["a writer behind a reader", SHARED, {}],
  ["a reader", {}, SHARED],
  ["a permit", { limit: 1 }, { limit: 1 }],
  ["a permit behind a lock", {}, { limit: 2 }],
  ["a slot", { limit: 1, slotsOnly: true }, { limit: 1, slotsOnly: true }],
  ["a lock with a time limit", {}, { atMost: TTL }],
]) {
  test(`${title} gets one warning after a TTL, and is still served`, () =>
    withWarnings(async ({ manager, warnings }) => {
      const lease = await manager().acquire("job", held);
      const waiting = manager().request("job", wanted, () => "served");
      await sleep(3 * MINUTE);
      await lease.release();

      assert.equal(await waiting, "served");
      assert.equal(warnings.length, 1);
      assert.equal(warnings[0].at, TTL);
      assert.match(warnings[0].text, /^still waiting for "job" after 6 s: /);
    }));
}

test("a multi-lock counts from its call, and names the lock that it waits for then", () =>
  withWarnings(async ({ manager, warnings }) => {
    const holders = [manager().request("a", () => sleep(TTL / 2)), manager().request("b", () => sleep(1.3 * TTL))];
    await sleep(1);
    await manager().requestAll(["a", "b"], noWork);
    await Promise.all(holders);

    assert.equal(warnings.length, 1);
    assert.match(warnings[0].text, /"b" after 6 s: it is held by another client \(token \d+\)$/);
  }));

test("a wait in a local queue that moves names this process", () =>
  withWarnings(async ({ manager, warnings }) => {
    const locks = manager();
    await Promise.all(Array.from({ length: 30 }, () => locks.request("job", () => sleep(TTL / 7 + 50))));

    assert.equal(warnings.length, 1);
    assert.match(warnings[0].text, /"job" after 6 s: it is held by this process \(token \d+\)$/);
  }));

test("a lock that is never without waiters gets a warning each time that it is stuck", () =>
  withWarnings(async ({ manager, warnings }) => {
    const locks = manager();
    let turn = 0;
    const work = () => sleep([0, 30].includes(turn++) ? 2 * TTL : 50);
    async function loop() {
      while (turn < 60) await locks.request("job", work);
    }
    await Promise.all([loop(), loop(), loop()]);

    assert.equal(warnings.length, 2);
  }));

test("each waiter is measured by its own TTL and its own start", () =>
  withWarnings(async ({ manager, warnings }) => {
    const lease = await manager().acquire("job");
    const locks = manager();
    const waits = [locks.request("job", { ttl: 10 * TTL }, noWork)];
    await assert.rejects(locks.acquire("job", { signal: AbortSignal.timeout(TTL - 100) }));
    waits.push(locks.request("job", noWork));
    await sleep(2 * TTL);
    await lease.release();
    await Promise.all(waits);

    assert.deepEqual(
      warnings.map(({ at }) => at),
      [2 * TTL - 100],
    );
  }));

test("campaigns, periods and shorter waits get none", () =>
  withWarnings(async ({ store, options, manager, warnings }) => {
    const lease = await manager().acquire("job");
    const waits = [
      new Election(store, "job", options).campaign("me", noWork),
      manager().request("job", { oncePer: 10 * MINUTE }, Boolean),
      manager().requestAll(["job", "other"], { oncePer: 10 * MINUTE }, Boolean),
    ];
    await assert.rejects(manager().acquire("job", { signal: AbortSignal.timeout(TTL - 1) }));
    await sleep(5 * TTL);
    await lease.release();
    await Promise.all(waits);

    assert.deepEqual(warnings, []);
  }));

test("10,000 waiters for one lock get one warning, and a later crowd gets its own", () =>
  withWarnings(async ({ manager, warnings }) => {
    for (const [round, size] of [10_000, 1].entries()) {
      const lease = await manager().acquire("job");
      const managers = Array.from({ length: 10 }, () => manager());
      const waits = Array.from({ length: size }, (_, number) => managers[number % 10].request("job", noWork));
      await sleep(2 * MINUTE);
      assert.equal(warnings.length, round + 1);

      await lease.release();
      await Promise.all(waits);
    }
  }));

test("managers that have each opened the same store are one crowd", () =>
  withWarnings(async ({ store, options, manager, warnings }) => {
    const holding = manager().request("job", () => sleep(3 * MINUTE));
    await Promise.all([holding, ...[1, 2, 3].map(() => new LockManager({ ...store }, options).request("job", noWork))]);
    assert.equal(warnings.length, 1);
  }));

test("the warnings that were left out are counted a minute later", () =>
  withWarnings(async ({ manager, warnings }) => {
    const names = Array.from({ length: 25 }, (_, number) => `job ${number}`);
    const leases = await manager().acquireAll(names);
    const waits = names.map((name) => manager().request(name, noWork));
    await sleep(5 * MINUTE);
    await leases.release();
    await Promise.all(waits);

    const count = warnings.pop();
    assert.deepEqual(count, { text: "15 further long waits were not logged", at: TTL + MINUTE });
    assert.equal(new Set(warnings.map(({ text }) => text.split('"')[1])).size, 10);
    assert.ok(warnings.every(({ at }) => at === TTL));
  }));

test("a name stays on one line, without its secret, and the console gets it by default", (t) =>
  withWarnings(async ({ manager }) => {
    const warn = t.mock.method(console, "warn", noWork);
    const name = "a\nb\u001b\u0085\u2028\u2029\u202e\u2066\u061c password=hunter2";
    const lease = await manager().acquire(name);
    await assert.rejects(manager({ onWarning: undefined }).acquire(name, { signal: AbortSignal.timeout(2 * TTL) }));
    await lease.release();

    const escaped = String.raw`a\x0ab\x1b\x85\u2028\u2029\u202e\u2066\u061c password=***`;
    assert.deepEqual(
      warn.mock.calls.map((call) => call.arguments),
      [[`tenure: still waiting for "${escaped}" after 6 s: it is held by another client (token 1)`]],
    );
  }));

test("a hook that throws does not end the wait", (t) =>
  withWarnings(async ({ manager }) => {
    const logged = t.mock.method(console, "error", noWork);
    const holding = manager().request("job", () => sleep(2 * TTL));
    assert.equal(await manager({ onWarning: assert.fail }).request("job", () => "served"), "served");
    await holding;
    assert.equal(logged.mock.callCount(), 1);
  }));
