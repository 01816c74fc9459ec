// How long a Worker waits for clean-up and for another caller's check, in fake time.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";

import { deferred, intercepted, quiet, sleep } from "./behaviour/helpers.mjs";
import { inFakeTime } from "./fake-time.mjs";

const inNode = createRequire(import.meta.url)("tenure");

globalThis.Cloudflare = {};
const { LockManager, StoreError, memory, redis } = await import("tenure");
delete globalThis.Cloudflare;

/** With this TTL, retries have their longest pauses. */
const OPTIONS = { ttl: 600_000, onError() {} };

/** Returns `store`, on which the first `count` releases of the locks that match `names` fail. */
function failingReleases(store, count, names = /./) {
  return intercepted(store, ({ kind }, send, lock) => {
    if (kind === "release" && names.test(lock) && count-- > 0) throw new Error("the store is restarting");
    return send();
  });
}

/** Resolves to the result of a release, and how long that took. */
function timeRelease(locks) {
  return inFakeTime(async (clock) => {
    const lease = await locks.acquire("report");
    const start = clock.now;
    const result = { isConfirmed: await lease.release(), waited: clock.now - start };

    // Its retries would use up the fake timers of a later test.
    await locks.close();
    return result;
  });
}

const isTaken = (store, name) => store.isTaken(name, {});

test("a release that succeeds does not wait", async () => {
  assert.deepEqual(await timeRelease(new LockManager(memory(), OPTIONS)), { isConfirmed: true, waited: 0 });
});

test("a release that fails waits for its retry, and no longer", async () => {
  const { isConfirmed, waited } = await timeRelease(new LockManager(failingReleases(memory(), 1), OPTIONS));
  assert.ok(isConfirmed && waited < 1_000, `${isConfirmed} after ${waited} ms`);
});

test("a release that keeps failing waits for a second", async () => {
  const locks = new LockManager(failingReleases(memory(), Infinity), OPTIONS);
  assert.deepEqual(await timeRelease(locks), { isConfirmed: false, waited: 1_000 });
});

test("a retry that finds the lease gone confirms nothing, because the lease may have been lost", async () => {
  const gone = intercepted(memory(), ({ kind }, send) => (kind === "release" ? { kind: "gone" } : send()));
  const { isConfirmed, waited } = await timeRelease(new LockManager(failingReleases(gone, 1), OPTIONS));
  assert.ok(!isConfirmed && waited > 0 && waited < 1_000, `${isConfirmed} after ${waited} ms`);
});

test("a release that is refused for good does not wait", async () => {
  const refusing = intercepted(memory(), ({ kind }, send) => {
    if (kind === "release") throw new StoreError({ kind: "refused", permanent: true }, "wrong password");
    return send();
  });
  assert.deepEqual(await timeRelease(new LockManager(refusing, OPTIONS)), { isConfirmed: false, waited: 0 });
});

test("outside a Worker, a release that fails does not wait", async () => {
  const locks = new inNode.LockManager(failingReleases(inNode.memory(), 1), OPTIONS);
  assert.deepEqual(await timeRelease(locks), { isConfirmed: false, waited: 0 });
});

test("a writer also waits for the retry of its turnstile's release", async () => {
  const store = memory();
  const turnstile = deferred();
  const watched = intercepted(failingReleases(store, 1, /^(?!report$)/), ({ kind }, send, lock) => {
    if (kind === "acquire" && lock !== "report") turnstile.resolve(lock);
    return send();
  });

  await inFakeTime(async () => {
    const reader = await new LockManager(store, OPTIONS).acquire("report", { mode: "shared" });
    const writing = new LockManager(watched, OPTIONS).request("report", () => {});
    const name = await turnstile.promise;
    await sleep(10);
    assert.equal(await isTaken(store, name), true);

    await reader.release();
    await writing;
    assert.equal(await isTaken(store, name), false);
  });
});

test("a try whose grant was lost on the way rejects after its clean-up", async () => {
  const store = memory();
  const losingGrants = intercepted(failingReleases(store, 1), async ({ kind }, send) => {
    const reply = await send();
    if (kind === "acquire") throw new Error("the connection was reset");
    return reply;
  });

  await inFakeTime(async () => {
    const trying = new LockManager(losingGrants, OPTIONS).acquire("report", { ifAvailable: true });
    await assert.rejects(trying, { name: "LeaseDeniedError" });
    assert.equal(await isTaken(store, "report"), false);
  });
});

test("callers of one store share a slow check for as long as its starter runs", async () => {
  let checks = 0;
  async function fetch(_, { body }) {
    const [verb, , keys] = JSON.parse(body);
    if (verb === "INFO") checks++;
    if (!verb.startsWith("EVAL")) await sleep(400);
    return Response.json({ result: keys === "2" ? "granted 1" : "released" });
  }

  const locks = new LockManager(redis("https://redis.invalid", { fetch, ...quiet }), OPTIONS);
  await inFakeTime(async (clock) => {
    const { now } = performance;
    performance.now = () => clock.now;
    const requests = ["a", "b", "c"].map((name) => locks.request(name, () => {}));
    await Promise.all(requests).finally(() => (performance.now = now));
  });
  assert.equal(checks, 1);
});
