// The hook `onRequestEnd`, in virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";

import { intercepted } from "./behaviour/helpers.mjs";
import { forSeeds, installFakeTime, sleep } from "./simulation/time.mjs";

installFakeTime();
const { LeaseLostError, LockManager, StoreError, fromFunction, memory } = await import("tenure");
const { Election } = await import("tenure/election");
const { lose } = await import("tenure/testing");
const { detach } = await import("tenure/ticket");

const noWork = () => {};
const end = (outcome, waitedMs, heldMs, lock = "job") => ({ lock, outcome, waitedMs, heldMs });

/** Runs `scenario`, and compares the ends that have been reported when it returns, and a minute later. */
function expectEnds(expected, scenario, store = memory()) {
  return forSeeds(1, async () => {
    const ends = [];
    const options = { onRequestEnd: (one) => ends.push(one), onError: noWork, onWarning: assert.fail };
    await scenario({ locks: new LockManager(store, options), rival: new LockManager(store), store, options });
    assert.deepEqual(ends, expected);
    await sleep(60_000);
    assert.deepEqual(ends, expected);
  });
}

const KINDS = {
  "a lock": (locks, options, work) => locks.request("job", options, work),
  "a reader": (locks, options, work) => locks.request("job", { mode: "shared", ...options }, work),
  "a permit": (locks, options, work) => locks.request("job", { limit: 2, ...options }, work),
  "a multi-lock": (locks, options, work) => locks.requestAll(["job", "a"], options, work),
  "a period": (locks, options, work) => locks.request("job", { atLeast: 60_000, ...options }, work),
};

for (const [kind, request] of Object.entries(KINDS)) {
  const ran = (outcome, heldMs, job) => ({ ...end(outcome, 0, heldMs), ...(kind === "a period" && { job }) });

  test(`${kind} is released, also if its work fails`, async () => {
    await expectEnds([ran("released", 700, "done")], ({ locks }) => request(locks, {}, () => sleep(700)));
    const failing = () => sleep(700).then(() => assert.fail("broken"));
    await expectEnds([ran("released", 700, "failed")], ({ locks }) =>
      assert.rejects(request(locks, {}, failing), /broken/),
    );
  });

  test(`${kind} is busy after a try or a timeout, and cancelled by another signal or by close`, () =>
    expectEnds(
      [end("busy", 0, 0), end("busy", 300, 0), end("cancelled", 200, 0), end("cancelled", 100, 0)],
      async ({ locks, rival }) => {
        const lease = await rival.acquire("job");
        await request(locks, { ifAvailable: true }, (held) => assert.equal(held, null));
        await assert.rejects(request(locks, { signal: AbortSignal.timeout(300) }, assert.fail));

        const controller = new AbortController();
        setTimeout(() => controller.abort(), 200);
        await assert.rejects(request(locks, { signal: controller.signal }, assert.fail));

        setTimeout(() => locks.close(), 100);
        await assert.rejects(request(locks, {}, assert.fail));
        await lease.release();
      },
    ));

  test(`${kind} is lost at its time limit`, () =>
    expectEnds([ran("lost", 500, "failed")], async ({ locks }) => {
      await assert.rejects(
        request(locks, { atMost: 500 }, () => sleep(900)),
        LeaseLostError,
      );
      await sleep(1);
    }));

  test(`${kind} fails on invalid arguments`, () =>
    expectEnds([], async ({ rival }) => {
      const outcomes = [];
      const onRequestEnd = ({ outcome }) => outcomes.push(outcome);
      await assert.rejects(request(rival, { onRequestEnd, ttl: -1 }, noWork), RangeError);
      await assert.rejects(request(rival, { onRequestEnd, ttl: 1 }, noWork), RangeError);
      await assert.rejects(request(rival, { onRequestEnd }, "no function"), TypeError);
      assert.deepEqual(outcomes, ["failed", "failed", "failed"]);
    }));
}

test("a wait behind the manager's own lease is timed, and is busy at a timeout", () =>
  expectEnds([end("busy", 100, 0), end("released", 0, 400), end("released", 400, 250)], ({ locks }) =>
    Promise.allSettled([
      locks.request("job", () => sleep(400)),
      locks.request("job", { signal: AbortSignal.timeout(100) }, noWork),
      locks.request("job", () => sleep(250)),
    ]).then(() => {}),
  ));

test("an acquired lease ends once: by its release, its loss, a ticket or close", () =>
  expectEnds(
    [end("released", 0, 5), end("lost", 0, 0), end("detached", 0, 0), end("lost", 0, 0, "last")],
    async ({ locks, store }) => {
      const lease = await locks.acquire("job");
      await sleep(5);
      await Promise.all([lease.release(), lease.release()]);

      const lost = await locks.acquire("job");
      await lose(store, "job");
      await lost.release();

      await detach(await locks.acquire("job"));
      await locks.acquire("last");
      await locks.close();
    },
  ));

test("a release that finds the lease gone is a loss", () => {
  const store = intercepted(memory(), ({ kind }, send) =>
    kind === "release" ? Promise.resolve({ kind: "gone" }) : send(),
  );
  return expectEnds([end("lost", 0, 0)], ({ locks }) => assert.rejects(locks.request("job", noWork)), store);
});

test("a job that is not due has held its lock", () =>
  expectEnds([{ ...end("released", 0, 0), job: "not_due" }], async ({ locks, rival }) => {
    await rival.request("job", { atLeast: 60_000 }, noWork);
    assert.equal(await locks.acquire("job", { atLeast: 60_000 }), null);
  }));

for (const [title, ask] of Object.entries({
  refuses: () => Promise.reject(new StoreError({ kind: "refused", permanent: true }, "no")),
  "keeps failing": () => Promise.reject(new StoreError({ kind: "notSent" }, "down")),
  "does not answer": () => new Promise(noWork),
})) {
  test(`a request with a timeout has failed if the store ${title}`, () =>
    forSeeds(1, async () => {
      const outcomes = [];
      const onRequestEnd = ({ outcome }) => outcomes.push(outcome);
      const locks = new LockManager(fromFunction(ask), { onRequestEnd, onError: noWork });
      await assert.rejects(locks.acquire("job", { signal: AbortSignal.timeout(500) }));
      await assert.rejects(locks.acquire("job", { limit: 1, slotsOnly: true, signal: AbortSignal.timeout(500) }));
      assert.deepEqual(outcomes, ["failed", "failed"]);
      await locks.close();
    }));
}

test("campaigns, fenced calls and invalid names are reported too", () =>
  expectEnds(
    [end("released", 0, 30), end("failed", 0, 0), end("failed", 0, 0), end("failed", 0, 0, "")],
    async ({ locks, store, options }) => {
      const election = new Election(store, "job", options);
      await election.campaign("me", () => sleep(30));
      await assert.rejects(election.campaign("x".repeat(5_000), noWork), RangeError);
      await assert.rejects(locks.fenced("job", "no database", noWork), TypeError);
      await assert.rejects(locks.acquire(undefined), TypeError);
    },
  ));

test("a request's hook replaces the manager's, and harms nothing if it throws or rejects", (t) =>
  expectEnds([], async ({ locks }) => {
    const logged = t.mock.method(console, "error", noWork);
    for (const onRequestEnd of [() => assert.fail("hook"), () => Promise.reject(new Error("hook"))]) {
      assert.equal(await locks.request("job", { onRequestEnd }, () => "done"), "done");
    }
    await sleep(1);
    assert.equal(logged.mock.callCount(), 2);
    assert.throws(() => new LockManager(memory(), { onRequestEnd: "log" }), /onRequestEnd must be a function/);
  }));
