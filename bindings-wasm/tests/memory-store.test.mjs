// `memory()` under the fake timers of test runners. Jest's and Vitest's are those of Sinon.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers";

import FakeTimers from "@sinonjs/fake-timers";
import { LockManager, memory } from "tenure";
import { Election } from "tenure/election";

const limit = { timeout: 60_000 };
const [MINUTE, DAY] = [60_000, 86_400_000];
const ttl = 10 * MINUTE;
/** Lets promises call back. No fake timer runs. */
const settle = () => new Promise((resolve) => setImmediate(resolve));

function sinon(t) {
  const toFake = ["setTimeout", "clearTimeout", "Date", "performance", "queueMicrotask"];
  const fake = FakeTimers.install({ now: 100 * DAY, toFake });
  t.after(() => fake.uninstall());
  return fake;
}

/** Each installs fake timers, and returns a function that advances them. */
const runners = {
  advanceTimersByTime: (t) => sinon(t).tick,
  advanceTimersByTimeAsync: (t) => sinon(t).tickAsync,
  "node:test"({ mock: { timers } }) {
    timers.enable({ apis: ["setTimeout", "Date"], now: 100 * DAY });
    // Its clock jumps to the end of a tick before any timer runs.
    return (ms) => {
      for (; ms > 0; ms -= MINUTE) timers.tick(Math.min(ms, MINUTE));
    };
  },
};

for (const [runner, install] of Object.entries(runners)) {
  test(`${runner}: leases of every form are renewed while time is advanced`, limit, async (t) => {
    const [advance, store, { signal }] = [install(t), memory(), new AbortController()];
    const locks = new LockManager(store, { ttl });
    const leases = await Promise.all([
      locks.acquire("plain"),
      locks.acquire("reader", { mode: "shared", signal }),
      locks.acquire("permit", { limit: 2 }),
      new Promise((elected) =>
        new Election(store, "office", { ttl }).campaign("", (lease) => (elected(lease), lease.lost())).catch(() => {}),
      ),
    ]);
    const errors = [];
    const other = new LockManager(store, { ttl, onError: (error) => errors.push(error) });
    const observer = new Election(store, "nobody's", { ttl, onError: (error) => errors.push(error) });
    const waits = Promise.allSettled([
      other.acquire("plain", { mode: "shared", signal }),
      other.acquire("office"),
      observer.leaders().next(),
    ]);
    await settle();
    await advance(2 * ttl);
    for (const lease of leases) {
      assert.equal(lease.signal.aborted, false);
      assert.equal(await new LockManager(store).acquire(lease.name, { ifAvailable: true }), null);
    }
    await Promise.all([store.close(), waits]);
    assert.deepEqual(errors, []);
  });

  test(`${runner}: waiters of every form follow a release while time stands still`, limit, async (t) => {
    install(t);
    const store = memory();
    const request = (options, run) => new LockManager(store, { ttl }).request("a", options, run);
    for (const options of [{}, { mode: "shared" }, { limit: 1 }]) {
      const holder = await new LockManager(store, { ttl }).acquire("a");
      let done = 0;
      const waits = [1, 2, 3].map(() => request(options, () => settle().then(() => done++)));
      await settle();
      assert.equal(done, 0);
      await holder.release();
      // Real timers back fake ones up, so the turns are counted.
      for (let turns = 0; turns < 10; turns++) await settle();
      assert.equal(done, 3, JSON.stringify(options));
      await Promise.all(waits);
    }
  });

  test(`${runner}: a crashed holder's lease expires, and a period ends`, limit, async (t) => {
    const [advance, store] = [install(t), memory()];
    const [crashed, locks] = [1, 2].map(() => new LockManager(store, { ttl }));
    await crashed.acquire("a");
    await crashed.close();
    await advance(ttl / 2);
    assert.equal(await locks.acquire("a", { ifAvailable: true }), null);
    const next = locks.request("a", (lease) => lease.token);
    await settle();
    await advance(ttl);
    assert.equal(await next, 2n);

    const runs = () => locks.request("job", { oncePer: DAY }, Boolean);
    assert.deepEqual([await runs(), await runs()], [true, false]);
    await advance(DAY);
    assert.equal(await runs(), true);
  });
}
