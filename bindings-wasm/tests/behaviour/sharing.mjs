// Cases for readers, permits, multi-locks and periods. They are called like those of cases.mjs.
import assert from "node:assert/strict";

import { LockManager } from "tenure";

import { asksForLock, deferred, intercepted, sleep, until } from "./helpers.mjs";

const once = { ifAvailable: true };
const shared = { mode: "shared" };
const [HOUR, DAY] = [3_600_000, 86_400_000];

/** Replaces `reader` by overlapping readers of `locks` until one is refused. Resolves to the last, which is held. */
async function readUntilRefused(locks, name, reader) {
  await until(async () => {
    const next = await locks.acquire(name, { ...shared, ...once });
    if (!next) return true;
    await reader.release();
    reader = next;
  });
  return reader;
}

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

  async "readers_do_not_starve_a_writer, also one behind its own manager's readers"(connect, name) {
    const [locks, other] = [new LockManager(connect()), new LockManager(connect())];
    const token = (leases) => (leases.holdings?.[0] ?? leases).token;
    for (const write of [() => locks.request(name, token), () => locks.requestAll([name], token)]) {
      const first = await other.acquire(name, shared);
      const earlier = [1, 2].map(() => locks.acquire(name, shared));
      const writing = write();
      const later = locks.request(name, shared, (lease) => lease.readToken);
      const readers = await Promise.all(earlier);
      readers.push(await readUntilRefused(other, name, first));
      await Promise.all(readers.map((reader) => reader.release()));
      assert.ok((await writing) < (await later));
    }
  },

  async no_turnstile_without_readers(connect, name) {
    const holder = await new LockManager(connect()).acquire(name);
    assert.deepEqual(await locksOfWaiter(connect(), name, () => holder.release()), [name]);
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

/** For stores whose writers hold off readers with a turnstile. */
export const turnstileCases = {
  async "a_paused_writer_is_not_starved: it takes a lost turnstile again"(connect, name) {
    const [store, other, lost] = [connect(), new LockManager(connect()), deferred()];
    let losses = 0;
    const ask = async (call) => {
      const { kind, nonce } = call.request;
      if (kind !== "renew" || call.lock === name || losses++ > 0) return store.ask(call);
      // As after a pause, the store no longer has the turnstile.
      await store.ask({ ...call, request: { kind: "release", nonce } });
      lost.resolve();
      return { kind: "gone" };
    };
    const reader = await other.acquire(name, shared);
    const writing = new LockManager({ ...store, ask }, { ttl: 12_000 }).request(name, () => {});
    await lost.promise;
    await (await readUntilRefused(other, name, reader)).release();
    await writing;
  },
};

/** Waits for `name`, calls `free` after three refusals, and resolves to the locks that it has asked for. */
export async function locksOfWaiter(store, name, free) {
  const asked = new Set();
  let refusals = 0;
  const watched = intercepted(store, async (_, send, lock) => {
    asked.add(lock);
    const reply = await send();
    if (reply.kind === "busy") refusals++;
    if (reply.kind === "enqueued") refusals = Infinity;
    return reply;
  });
  const writing = new LockManager(watched).request(name, () => {});
  await until(() => refusals >= 3);
  await Promise.all([free(), writing]);
  return [...asked];
}

/** For every store. */
export const groupCases = {
  async "a semaphore admits its limit, and no more"(connect, name) {
    // A copy of a store has its own local queues.
    const [locks, other] = [new LockManager(connect()), new LockManager({ ...connect() })];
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

  async "a_newcomer_does_not_overtake_waiters that cannot compete"(connect, name) {
    // That is so where waiters poll, and in a store with queues if there are many slots.
    const hasQueues = connect().waiting === "queue";
    const options = { limit: hasQueues ? 9 : 1, slotsOnly: true };
    const manager = (around) =>
      new LockManager({ ...intercepted(connect(), around), waiting: hasQueues ? "queue" : "poll" });
    const holders = manager((_, send) => send());
    const permits = [];
    while (permits.length < options.limit) permits.push(await holders.acquire(name, options));

    const [isFirst, resumed, hasJoined] = [deferred(), deferred(), deferred()];
    const order = [];
    let hasQueued = false;
    const waiting = manager(async (request, send, lock) => {
      if (lock.includes("~queue~")) hasQueued = true;
      else if (hasQueued && asksForLock(request)) await (isFirst.resolve(), resumed.promise);
      return send();
    }).request(name, options, () => order.push("waiter"));
    await isFirst.promise;
    await permits.pop().release();
    const arriving = manager((_, send, lock) => {
      if (lock.includes("~queue~")) hasJoined.resolve();
      return send();
    }).request(name, options, () => order.push("newcomer"));
    await Promise.race([hasJoined.promise, arriving]);
    resumed.resolve();
    await Promise.all([waiting, arriving]);
    await Promise.all(permits.map((permit) => permit.release()));
    assert.deepEqual(order, ["waiter", "newcomer"]);
  },

  async "an uncontended permit leaves the queue alone"(connect, name) {
    const asked = new Set();
    const store = intercepted(connect(), (_, send, lock) => (asked.add(lock), send()));
    const slot = await new LockManager(store).request(name, { limit: 3, slotsOnly: true }, (permit) => permit.slot);
    assert.deepEqual([...asked], [`${name}~slot~${slot}`]);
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
    await assert.rejects(run({ oncePer: 1_000 }), /more than two periods.*check the clocks first.*period reset/);
    name += "again";
    await assert.rejects(run({ atLeast: DAY }, fail), /the job failed/);
    assert.equal(await run({ atLeast: DAY }), false);
  },

  async "an edited schedule runs if it is due, and warns if it is skipped"(connect, name) {
    const warnings = [];
    const locks = new LockManager(connect(), { onWarning: (text) => warnings.push(text) });
    const midnight = Date.UTC(2024, 0, 10);
    const run = (oncePer, hour) => locks.request(name, { oncePer, due: midnight + hour * HOUR }, Boolean);
    assert.deepEqual([await run(HOUR, 2), await run(DAY, 3), await run(DAY, 4), warnings], [true, true, false, []]);
    assert.equal(await run(HOUR, 5), false);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], /may not have run.*check the clocks first.*tenure period show.*tenure period reset/);
    assert.doesNotMatch(warnings[0], /has already run/);
  },

  async "a period of the caller's calendar runs once"(connect, name) {
    const locks = new LockManager(connect(), { onWarning: assert.fail });
    const month = (index) => ({ start: new Date(Date.UTC(2024, index)), end: new Date(Date.UTC(2024, index + 1)) });
    const run = (period, noRetry) => locks.request(name, { period, noRetry }, (turn) => turn?.period);
    assert.deepEqual(await run(month(0)), month(0));
    assert.equal(await run({ start: Date.UTC(2024, 0), end: Date.UTC(2024, 1) }), undefined);
    await (await locks.acquire(name, { period: month(1), noRetry: true })).release();
    assert.equal(await run(month(1)), undefined);
    assert.deepEqual(await run(month(2)), month(2));
  },
};
