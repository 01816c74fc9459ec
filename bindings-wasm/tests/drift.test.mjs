// The option `driftPpm`, in virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";

import { intercepted } from "./behaviour/helpers.mjs";
import { forSeeds, installFakeTime, now, sleep } from "./simulation/time.mjs";

installFakeTime();
const { LeaseLostError, LockManager, memory } = await import("tenure");
const { Election, editingTurn, http } = await import("tenure/http");

const TTL = 30_000;
const TENTH = 100_000;
/** The core's own text, which every language shows. */
const NO_ROOM = { name: "RangeError", message: /^two renewal attempts and the grace period need .* is usable/ };

/** Returns a manager whose renewals are never answered. */
function unrenewed(options) {
  const silent = (part) => intercepted(part, ({ kind }, send) => (kind === "renew" ? new Promise(() => {}) : send()));
  const plain = memory();
  const store = { ...silent(plain), sharing: { ...plain.sharing, readers: silent(plain.sharing.readers) } };
  return new LockManager(store, { ttl: TTL, onError() {}, onWarning: assert.fail, ...options });
}

/** Resolves to how many whole seconds of the TTL the holder of `lease` does not rely on. */
async function secondsGivenUp(lease) {
  const granted = now();
  await assert.rejects(lease.lost(), LeaseLostError);
  await lease.release();
  return Math.floor((TTL - (now() - granted)) / 1_000);
}

for (const [kind, acquire] of Object.entries({
  "a lock": (locks, options) => locks.acquire("job", options),
  "a reader": (locks, options) => locks.acquire("job", { mode: "shared", ...options }),
  "a permit": (locks, options) => locks.acquire("job", { limit: 2, ...options }),
  "a multi-lock": (locks, options) => locks.acquireAll(["a", "b"], options),
})) {
  test(`${kind} ends earlier by the drift bound of its request, or else of its manager`, () =>
    forSeeds(1, async () => {
      assert.equal(await secondsGivenUp(await acquire(unrenewed({}), {})), 0);
      assert.equal(await secondsGivenUp(await acquire(unrenewed({}), { driftPpm: TENTH })), 3);
      assert.equal(await secondsGivenUp(await acquire(unrenewed({ driftPpm: `${TENTH}` }), {})), 3);
      assert.equal(await secondsGivenUp(await acquire(unrenewed({ driftPpm: TENTH }), { driftPpm: 0 })), 0);
    }));

  test(`${kind} is refused if the drift leaves no room, also after a valid request`, () =>
    forSeeds(1, async () => {
      const locks = new LockManager(memory());
      await (await acquire(locks, {})).release();
      await assert.rejects(acquire(locks, { driftPpm: 900_000 }), NO_ROOM);
      await assert.rejects(acquire(locks, { driftPpm: 1_000_000 }), { name: "RangeError", message: /drift/ });
    }));
}

test("a waiter does not get a grant that was asked for with another drift bound", () =>
  forSeeds(1, async () => {
    const locks = unrenewed({});
    const controller = new AbortController();
    const first = locks.acquire("job", { signal: controller.signal });
    const second = locks.acquire("job", { driftPpm: TENTH });
    controller.abort();
    await assert.rejects(first, { name: "AbortError" });

    assert.equal(await secondsGivenUp(await second), 3);
  }));

test("elections and editing turns take it too", () =>
  forSeeds(1, async () => {
    const options = { driftPpm: 900_000, onWarning: assert.fail };
    await assert.rejects(new Election(memory(), "job", options).campaign("me", assert.fail), NO_ROOM);
    await assert.rejects(new Election(memory(), "job").campaign("me", { driftPpm: 900_000 }, assert.fail), NO_ROOM);

    const store = http("http://127.0.0.1/locks", { fetch: () => sleep(1).then(assert.fail) });
    const turn = editingTurn(store, "doc", { load() {}, driftPpm: 900_000 });
    assert.equal(await turn.edit(), false);
    assert.match(turn.getSnapshot().error.message, NO_ROOM.message);
  }));

test("it must be a whole number", () => {
  for (const driftPpm of ["", "1%", true, 5n, {}]) {
    assert.throws(() => new LockManager(memory(), { driftPpm }), { name: "TypeError", message: /^driftPpm/ });
  }
  for (const driftPpm of [-1, 0.5, NaN, Infinity, 2 ** 32]) {
    assert.throws(() => new LockManager(memory(), { driftPpm }), { name: "RangeError", message: /^driftPpm/ });
  }
});
