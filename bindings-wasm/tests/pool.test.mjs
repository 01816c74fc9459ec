// The rule that locks, readers and permits share: attempts belong to the local queue. In virtual time.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";

import { inner } from "./inner.mjs";
import { between, chance, installFakeTime, now, oneOf, sleep } from "./simulation/time.mjs";

installFakeTime();
const { LockManager, memory } = await inner("entries/index");
const { LOCK, World } = await import("./simulation/world.mjs");
const { POLL, checkHealthy, checkSlotsAreUsed, checkWritersKeepTheirPlace } = await import("./simulation/oracles.mjs");
const { disturb, inWorker, network, scenario, times, waited } = await import("./simulation/scenario.mjs");

const SHARED = { mode: "shared" };
const PROMPT = { roundTrip: 20, wakeUps: "prompt" };

/** The options of the requests, and of the process. */
const KINDS = {
  "a lock": [{}, {}],
  "a reader": [SHARED, {}],
  "a reader in a list": [SHARED, { wholePermits: true }],
  "a permit of one lease": [{ limit: 1 }, { wholePermits: true }],
  "a permit of two leases": [{ limit: 1 }, {}],
};

const numbers = (calls) => calls.map(({ number }) => number);

/** Starts up to three processes, whose callers each ask for one of `accesses`. */
function mixedCallers(world, duration, accesses) {
  const ttls = oneOf([6_000], [3_000, 6_000, 9_000]);
  return times(between(1, 3), () => {
    const process = world.process(network({ wholePermits: chance(0.6), ...(chance(0.1) && inWorker) }));
    const count = between(1, 40);
    return world.arrivals(process, count, Math.ceil(duration / count), () => ({
      ...oneOf(...accesses),
      ttl: oneOf(...ttls),
      ifAvailable: chance(0.1),
      hold: between(1, oneOf(5, 50, 1_200)),
      timeout: oneOf(undefined, between(1, 5 * process.link.roundTrip), between(1, 3_000)),
    }));
  });
}

function anyAccesses() {
  const permit = { limit: oneOf(1, 3, 10) };
  return oneOf([permit], [SHARED, SHARED, SHARED, {}], [permit, permit, SHARED, {}]);
}

scenario("L14: permits on a healthy store", 40, async (world) => {
  const limit = oneOf(1, 3, 10);
  await mixedCallers(world, oneOf(100, 2_000), [{ limit }]);
  checkSlotsAreUsed(world, limit);
  checkHealthy(world);
});

scenario("permits, readers and writers on a healthy store", 60, async (world) => {
  await mixedCallers(world, oneOf(100, 2_000), anyAccesses());
  checkWritersKeepTheirPlace(world);
  checkHealthy(world);
});

scenario("permits, readers and writers during faults, and at a close", 60, async (world) => {
  const callers = mixedCallers(world, oneOf(2_000, 10_000), anyAccesses());
  const closing = chance(0.3) && sleep(between(1, 5_000)).then(() => world.processes[0].locks.close());
  await Promise.all([callers, closing, ...world.processes.map(disturb)]);
});

for (const [kind, [access, abilities]] of Object.entries(KINDS)) {
  const connect = (world, link) => world.process({ ...PROMPT, ...abilities, ...link });

  scenario(`${kind}: an abort at any moment does not delay the next waiter`, 1, async (world) => {
    const process = connect(world);
    const alone = waited(await world.call(process, access));

    for (let timeout = 1; timeout < alone; timeout++) {
      const [first, second] = await Promise.all(
        [timeout, undefined].map((it) => world.call(process, { ...access, timeout: it })),
      );
      assert.deepEqual([first.outcome, waited(second)], ["aborted", alone]);
    }
    checkHealthy(world);
  });

  scenario(`${kind}: the last waiter has released a late grant when it rejects`, 10, async (world) => {
    const process = connect(world, { heedsSignal: false });
    const alone = waited(await world.call(process, access));

    await Promise.all([1, between(2, alone - 1)].map((timeout) => world.call(process, { ...access, timeout })));
    checkHealthy(world);
  });

  scenario(`${kind}: a grant is wholly its receiver's`, 1, async (world) => {
    const { locks, link } = connect(world);
    const storage = new AsyncLocalStorage();
    const seen = new Set();
    const note = (event) => seen.add(`${event} in ${storage.getStore()}`);
    const acquire = (caller, options) => {
      const onError = (_, { request }) => note(`${caller}'s failed ${request}`);
      return storage.run(caller, () => locks.acquire(LOCK, { ...access, ttl: 6_000, onError, ...options }));
    };

    const leaver = assert.rejects(acquire("leaver", { signal: AbortSignal.timeout(5), atMost: 100 }));
    const lease = await acquire("receiver", { signal: AbortSignal.timeout(500) });
    await Promise.all([leaver, sleep(1_000)]);
    const { held, pending } = await locks.query();
    assert.deepEqual([lease.signal.aborted, held.length, pending], [false, access.limit ? 2 : 1, []]);

    link.fault = "refused";
    lease.signal.addEventListener("abort", () => note("loss"));
    await once(lease.signal, "abort");
    assert.deepEqual([...seen], ["receiver's failed renew in receiver", "loss in receiver"]);
    await lease.release();
  });

  scenario(`${kind}: close ends a lease that was passed on, and does not release it`, 1, async (world) => {
    const process = connect(world);
    const leaver = world.call(process, { ...access, timeout: 5 });
    const lease = await process.locks.acquire(LOCK, access);

    await Promise.all([leaver, process.locks.close()]);
    assert.equal(lease.signal.reason.reason, "sessionLost");
    assert.ok(world.grants.every(({ isReleased }) => !isReleased));
  });

  scenario(`${kind}: no grant goes to a waiter with another grace period or manager`, 1, async (world) => {
    const process = connect(world);
    const alone = waited(await world.call(process, access));
    const leave = () => world.call(process, { ...access, timeout: 5 });

    const [, next] = await Promise.all([leave(), world.call(process, { ...access, grace: 1_000 })]);
    assert.ok(waited(next) > alone);

    const other = new LockManager(process.store);
    const [, lease] = await Promise.all([leave(), other.acquire(LOCK, access)]);
    assert.deepEqual((await process.locks.query()).held, []);
    await lease.release();
  });

  scenario(`${kind}: every waiter learns of each failure once, in its own context`, 1, async (world) => {
    const { locks, link } = connect(world);
    const storage = new AsyncLocalStorage();
    link.fault = "refused";

    const counts = await times(5, async (_, caller) => {
      const contexts = [];
      const options = {
        ...access,
        signal: AbortSignal.timeout(3_000),
        onError: () => contexts.push(storage.getStore()),
      };
      const error = await storage.run(caller, () => locks.acquire(LOCK, options)).catch((thrown) => thrown);
      assert.match(error.cause.message, /refused/);
      assert.deepEqual(new Set(contexts), new Set([caller]));
      return contexts.length;
    });
    assert.equal(new Set(counts).size, 1, `they saw ${counts} failures`);
  });

  scenario(`L14: ${kind}: a waiter with a longer TTL replaces an attempt that times out`, 3, async (world) => {
    const process = connect(world, { roundTrip: 400 });
    const short = world.call(process, { ...access, ttl: 2_000, timeout: 30_000 });
    assert.equal((await world.call(process, { ...access, timeout: 8_000 })).outcome, "served");

    process.link.roundTrip = 20;
    assert.equal((await short).outcome, "served");
  });

  scenario(`${kind}: the warning of nesting counts the caller's wait, and not the attempt's`, 1, async (world) => {
    const warnings = [];
    const locks = new LockManager(connect(world).store, { ttl: 6_000, onWarning: (text) => warnings.push(text) });
    const holder = await locks.acquire(LOCK);

    await world.arrivals({ locks }, 40, 500, () => ({ ...access, timeout: 2_000 }));
    await holder.release();
    assert.deepEqual(warnings, []);
  });
}

scenario("the oldest waiter gets the first grant, whichever attempt has won it", 1, async (world) => {
  const process = world.process({ ...PROMPT, wholePermits: true });
  process.link.stall = 500;
  const calls = await times(3, () => world.call(process, { limit: 3, hold: 1_000 }));
  assert.deepEqual(calls.map(waited), [20, 20, 520]);
});

scenario("a waiter that leaves cancels the newest attempt, and awaits its clean-up", 1, async (world) => {
  const process = world.process({ ...PROMPT, wholePermits: true });
  const first = world.call(process, { limit: 3, timeout: 15 });
  await sleep(10);
  const second = world.call(process, { limit: 3, hold: 1_000 });

  await first;
  assert.equal(world.grants.filter(({ lock, isReleased }) => lock === LOCK && isReleased).length, 1);
  assert.equal(waited(await second), 10);
});

scenario("a cancelled attempt does not make the others ask one at a time", 1, async (world) => {
  const process = world.process({ ...PROMPT, wholePermits: true });
  const call = (timeout) => world.call(process, { limit: 10, hold: 500, timeout });
  const early = Promise.all([call(), call(2)]);
  await sleep(5);

  assert.deepEqual((await times(5, () => call())).map(waited), [20, 20, 20, 20, 20]);
  await early;
});

scenario("a permit that loses its slot while it waits for its hold starts again", 1, async (world) => {
  const writer = world.call(world.process(PROMPT), { hold: 10_000 });
  const process = world.process(PROMPT);
  process.link.loses = (request) => request?.kind === "renew";
  const permit = process.locks.acquire(LOCK, { limit: 1, ttl: 3_000, onError() {} });

  await sleep(5_000);
  process.link.loses = undefined;
  await writer;
  const lease = await permit;
  assert.ok(lease.token > 1n && lease.readToken > 1n);
  await lease.release();
});

/** Returns how many requests `count` callers make in 9 s behind a writer of another process. */
async function requestsBehindWriter(world, count, access, wakeUps) {
  const process = world.process({ roundTrip: 20, wakeUps, wholePermits: true });
  const writer = world.call(world.process(PROMPT), { hold: 10_000 });
  await sleep(100);

  const calls = times(count, () => world.call(process, access));
  await sleep(9_000);
  const { requests } = process.link;
  assert.ok((await process.locks.query()).pending.length >= count);

  await Promise.all([writer, calls]);
  return requests;
}

for (const [kind, access] of Object.entries({ readers: SHARED, permits: { limit: 10 } })) {
  scenario(`100 ${kind} behind another process wait as one, and are all listed`, 4, async (world) => {
    const wakeUps = oneOf("prompt", "none");
    const single = await requestsBehindWriter(new World(), 1, access, wakeUps);
    const crowd = await requestsBehindWriter(world, 100, access, wakeUps);
    // Polls come at random, and at first each slot is asked for.
    assert.ok(crowd <= 2 * single + (access.limit ?? 0), `${crowd} requests against ${single}`);
  });
}

scenario("readers that asked together wait as one after a refusal, and then enter together", 4, async (world) => {
  const process = world.process({ ...PROMPT, wholePermits: chance(0.5) });
  const holders = times(10, () => world.call(process, { ...SHARED, hold: 1_000 }));
  await sleep(200);
  const writer = world.call(world.process(PROMPT), { hold: 10_000 });
  await sleep(200);

  const readers = times(100, () => world.call(process, SHARED));
  await holders;
  const before = process.link.requests;
  await sleep(9_000);
  assert.ok(process.link.requests - before < 40, `${process.link.requests - before} requests`);
  assert.equal((await process.locks.query()).pending.length, 100);

  await writer;
  const released = now();
  await readers;
  assert.ok(now() - released <= 10 * PROMPT.roundTrip, `they took ${now() - released} ms`);
});

scenario("the attempt of a reader does not pass a local writer", 6, async (world) => {
  const process = world.process({ ...PROMPT, wholePermits: chance(0.5) });
  await Promise.all([{ ...SHARED, timeout: 5 }, {}, SHARED].map((options) => world.call(process, options)));
  assert.deepEqual(numbers(world.served), [1, 2]);
});

scenario("the attempt of a reader does not go to a writer", 1, async (world) => {
  const reader = world.call(world.process(PROMPT), { ...SHARED, hold: 1_000 });
  await sleep(100);

  const process = world.process(PROMPT);
  const [, writer] = await Promise.all([world.call(process, { ...SHARED, timeout: 5 }), world.call(process), reader]);
  assert.ok(waited(writer) > 900);
});

scenario("a reader whose attempt was replaced keeps its place before a writer", 1, async (world) => {
  const process = world.process({ ...PROMPT, roundTrip: 400, wholePermits: true });
  const calls = [{ ...SHARED, ttl: 2_000 }, { ttl: 2_000 }, SHARED].map((options) => world.call(process, options));
  await calls[2];

  process.link.roundTrip = 20;
  await Promise.all(calls);
  assert.deepEqual(numbers(world.served), [2, 0, 1]);
});

scenario("waiters send nothing while their own process has every permit", 1, async (world) => {
  const process = world.process({ ...PROMPT, wholePermits: true });
  await times(10, () => world.call(process, { limit: 3, hold: 2_000 }));
  assert.equal(process.link.requests, 2 * 10);
});

scenario("a permit is released in whichever microtask its only waiter leaves", 1, async () => {
  const locks = new LockManager(memory());
  let isServed = false;

  for (let delay = 0; !isServed; delay++) {
    const controller = new AbortController();
    const request = locks.request(LOCK, { limit: 1, signal: controller.signal }, () => true).catch(() => false);
    for (let microtask = 0; microtask < delay; microtask++) await Promise.resolve();
    controller.abort();

    isServed = await request;
    assert.deepEqual(await locks.query(), { held: [], pending: [] });
  }
});

scenario("only the readers ahead of a local writer ask together", 4, async (world) => {
  const process = world.process({ ...PROMPT, wholePermits: chance(0.5) });
  await Promise.all([SHARED, SHARED, SHARED, {}, SHARED].map((options) => world.call(process, options)));
  assert.deepEqual(numbers(world.served), [0, 1, 2, 3, 4]);
  assert.equal(world.grants.filter(({ lock }) => lock === LOCK).length, 5);
});

scenario("L15: more readers than the store's list has room for cost only the excess", 1, async (world) => {
  const process = world.process({ ...PROMPT, roundTrip: 2, wholePermits: true });
  const fiveEachMs = (_, number) =>
    sleep(number / 5).then(() => world.call(process, { ...SHARED, hold: between(25, 75), timeout: 50 }));
  const calls = await times(1_500, fiveEachMs);

  // Each of the 128 entries serves a reader in 76 ms, which is a third of those that arrive.
  const served = calls.slice(750).filter(({ outcome }) => outcome === "served");
  assert.ok(served.length >= 0.8 * 250, `${served.length} of the last 750 were served`);
});

scenario("L14: a try whose requests time out does not block a waiter", 1, async (world) => {
  const process = world.process(PROMPT);
  process.link.loses = ({ term }) => term === 12_000_000;
  const tried = world.call(process, { ttl: 12_000, ifAvailable: true });
  assert.ok(waited(await world.call(process)) < 2_000 + POLL);
  await tried;
});

scenario("in a Worker, a waiter whose timer is late is passed, and then waits again", 1, async (world) => {
  const process = world.process({ ...PROMPT, ...inWorker });
  const holder = world.call(process, { hold: 5_000 });

  const { setTimeout } = globalThis;
  globalThis.setTimeout = (ring) => setTimeout(ring, 8_000);
  const late = world.call(process, { ttl: 9_000 });
  globalThis.setTimeout = setTimeout;

  await Promise.all([holder, late, world.call(process)]);
  assert.deepEqual(numbers(world.served), [0, 2, 1]);
});

scenario("in a Worker, an attempt that is replaced is cleaned up by its own HTTP request", 1, async (world) => {
  const { store } = world.process({ ...PROMPT, roundTrip: 400 });
  const storage = new AsyncLocalStorage();
  const senders = new Set();
  const ask = (call) => {
    if (call.request.kind === "release") senders.add(storage.getStore());
    return store.ask(call);
  };
  const process = { locks: new inWorker.Manager({ ...store, ask }) };

  const short = storage.run("short", () => world.call(process, { ttl: 2_000, timeout: 10_000 }));
  await sleep(335);
  const long = storage.run("long", () => world.call(process));
  await sleep(10);
  assert.deepEqual([...senders], ["short"]);
  await Promise.all([short, long]);
});
