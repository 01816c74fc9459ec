// Cases for readers, permits, multi-locks and periods. They are called like those of cases.mjs.
import assert from "node:assert/strict";

import { LockManager } from "tenure";

import { sleep, until } from "./helpers.mjs";

const once = { ifAvailable: true };
const shared = { mode: "shared" };
const DAY = 86_400_000;

/** For stores with a shared mode. */
export const readerCases = {
  async "readers hold a lock together, and exclude a writer both ways"(connect, name) {
    const [locks, other] = [new LockManager(connect()), new LockManager(connect())];
    const writer = await locks.acquire(name);
    const tokens = [writer.token];
    assert.equal(await other.acquire(name, { ...shared, ...once }), null);
    const waiting = [locks, locks, other].map((manager) => manager.acquire(name, shared));
    await writer.release();
    const readers = await Promise.all(waiting);
    tokens.push(...readers.map((reader) => reader.readToken));
    assert.equal(new Set(tokens).size, 4);
    assert.ok(tokens.every((token) => token >= tokens[0]));
    assert.equal(readers[0].token, undefined);
    for (const reader of readers) {
      assert.equal(await other.acquire(name, once), null);
      assert.equal(await reader.release(), true);
    }
    await other.request(name, once, (lease) => assert.ok(tokens.every((token) => token < lease.token)));
  },

  async "a waiting writer keeps new readers out"(connect, name) {
    const [locks, late] = [new LockManager(connect()), new LockManager(connect())];
    const reader = await locks.acquire(name, shared);
    const writing = new LockManager(connect()).request(name, (lease) => lease.token);
    await until(() => late.request(name, { ...shared, ...once }, (lease) => lease === null));
    const reading = late.request(name, shared, (lease) => lease.readToken);
    await reader.release();
    assert.ok((await writing) < (await reading));
  },

  async "a permit and an exclusive lock exclude each other"(connect, name) {
    const [locks, other] = [new LockManager(connect()), new LockManager(connect())];
    const read = await locks.request(name, { limit: 1 }, async (permit) => {
      assert.equal(await other.acquire(name, once), null);
      return permit.readToken;
    });
    await other.request(name, async (lease) => {
      assert.ok(lease.token > read);
      assert.equal(await locks.acquire(name, { limit: 1, ...once }), null);
      // The refused permit has given its slot back.
      assert.equal(await other.request(name, { limit: 1, slotsOnly: true, ...once }, (permit) => permit.slot), 0);
    });
  },
};

/** For every store. */
export const groupCases = {
  async "a semaphore admits its limit, and no more"(connect, name) {
    const [locks, other] = [new LockManager(connect()), new LockManager(connect())];
    const options = { limit: 2, slotsOnly: locks.guarantees.sharing === "none" };
    const permits = await Promise.all([locks.acquire(name, options), other.acquire(name, options)]);
    assert.deepEqual(permits.map(({ slot }) => slot).toSorted(), [0, 1]);
    assert.equal(await locks.acquire(name, { ...options, ...once }), null);
    const waiting = locks.acquire(name, options);
    await until(async () => (await locks.query()).pending.length === 2);
    const { slot, token } = permits[1];
    await permits[1].release();
    const next = await waiting;
    assert.ok(next.slot === slot && next.token > token);
    await Promise.all([next.release(), permits[0].release()]);
    assert.deepEqual(await locks.query(), { held: [], pending: [] });
  },

  async "opposite multi-locks do not deadlock, and a refused one keeps nothing"(connect, name) {
    const [a, b] = [`${name}a`, `${name}b`];
    let inside = 0;
    const transfer = async (names) => {
      const locks = new LockManager(connect());
      for (let turn = 0; turn < 2; turn++) {
        await locks.requestAll(names, async (leases) => {
          assert.equal(++inside, 1);
          assert.ok(leases.get(a).token > 0n && leases.get(b).token > 0n);
          await sleep(1);
          inside--;
        });
      }
    };
    await Promise.all([transfer([a, b]), transfer([b, a])]);
    const locks = new LockManager(connect());
    await new LockManager(connect()).request(b, async () => {
      assert.equal(await locks.acquireAll([a, b], once), null);
      assert.deepEqual((await locks.query()).held, []);
    });
  },
};

/** For stores with fences. */
export const periodCases = {
  async "a job succeeds once in each period, and is retried after a failure"(connect, name) {
    const run = (options, job = () => true) =>
      new LockManager(connect()).request(name, options, (turn) => turn !== null && job());
    const fail = () => assert.fail("the job failed");
    const today = { oncePer: DAY, due: Date.now() };
    const yesterday = { oncePer: DAY, due: today.due - DAY, noRetry: true };
    await assert.rejects(run(yesterday, fail), /the job failed/);
    assert.equal(await run(yesterday), false);
    await assert.rejects(run(today, fail), /the job failed/);
    assert.deepEqual((await Promise.all([run(today), run(today)])).toSorted(), [false, true]);
    assert.equal(await run({ ...today, due: today.due + DAY }), true);
    await assert.rejects(run({ oncePer: 1_000 }), /more than two periods/);
    name += "again";
    await assert.rejects(run({ atLeast: DAY }, fail), /the job failed/);
    assert.equal(await run({ atLeast: DAY }), false);
  },
};
