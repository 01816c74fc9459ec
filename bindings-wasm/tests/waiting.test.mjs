// Simulates the waiters of several processes in virtual time. Each process is a manager with its own link to one store.
import assert from "node:assert/strict";
import { test } from "node:test";

import { inner } from "./inner.mjs";
import { between, chance, installFakeTime, now, oneOf, simulate, sleep } from "./simulation/time.mjs";

installFakeTime();
const { LockManager, fromFunction, memory } = await inner("entries/index");
const { World } = await import("./simulation/world.mjs");
const { POLL, checkHealthy, checkProgress, longestPause } = await import("./simulation/oracles.mjs");
const { disturb, inWorker, network, scenario, times, waited } = await import("./simulation/scenario.mjs");

/** Starts up to four processes, whose callers of all kinds arrive within about `duration` ms. */
function mixedCallers(world, duration) {
  const [ttls, readers] = [oneOf([6_000], [3_000, 6_000, 9_000]), oneOf(0, 0, 0.3)];
  return times(between(1, 4), () => {
    const process = world.process(network({ recordsHolders: chance(0.2), ...(chance(0.15) && inWorker) }));
    const count = between(1, 40);
    return world.arrivals(process, count, Math.ceil(duration / count), () => ({
      ttl: oneOf(...ttls),
      mode: chance(readers) ? "shared" : "exclusive",
      ifAvailable: chance(0.15),
      hold: between(1, oneOf(5, 50, 1_200)),
      timeout: oneOf(undefined, between(1, 3 * process.link.roundTrip), between(1, 5_000)),
    }));
  });
}

async function withFaults(world) {
  const callers = mixedCallers(world, oneOf(5_000, 20_000));
  await Promise.all(world.processes.map(disturb));
  // The last request times out, and is retried after a pause.
  const calm = now() + 1_500 + POLL;
  if (chance(0.2)) await world.processes[0].locks.close();
  await callers;
  checkProgress(world, calm);
}

scenario("L14, L16: mixed callers on a healthy store", 60, async (world) => {
  await mixedCallers(world, oneOf(100, 2_000, 10_000));
  checkProgress(world, 0);
  checkHealthy(world);
});

scenario("L14, L16: mixed callers during and after faults", 120, withFaults);

test("a seed repeats its run", async () => {
  const run = async () => {
    const [world, start] = [new World(), now()];
    await withFaults(world);
    return world.calls.map(({ outcome, until, token }) => [outcome, until - start, token]);
  };
  assert.deepEqual(await simulate(1, run), await simulate(1, run));
});

scenario("L14: one slow reply delays the waiters by no more than its own time", 5, async (world) => {
  const process = world.process(network({ roundTrip: 2 }));
  process.link.stall = 3_000;
  await times(30, () => world.call(process, { hold: 2, timeout: 5_000 }));
  assert.equal(world.served.length, 30);
});

scenario("L14: waiters whose TTL is too short for the link do not block the others", 15, async (world) => {
  const process = world.process(network({ roundTrip: 400 }));
  // Their requests are lost, so the bound need not allow for grants that they cannot use.
  process.link.loses = ({ term }) => term <= 2_000_000;
  const short = times(between(1, 4), () => world.call(process, { ttl: oneOf(1_800, 2_000), timeout: 30_000 }));
  await sleep(between(700, 5_000));
  const calls = await times(8, () => world.call(process, { timeout: 20_000 }));
  assert.equal(world.served.length, 8);
  assert.ok(waited(calls[0]) <= 400 && waited(calls[1]) <= 1_210, `they waited ${calls.map(waited)} ms`);
  for (const { error } of await short) assert.match(error.cause.message, /in time/);
});

scenario("L14: nor do the grants that reach them too late", 15, async (world) => {
  const process = world.process(network({ roundTrip: 400 }));
  const short = world.call(process, { ttl: 2_000 });
  assert.equal((await world.call(process, { timeout: 4_000 })).outcome, "served");
  await Promise.all([short, process.locks.close()]);
});

scenario("L14: a waiter whose attempt was replaced is served once the link suits it", 5, async (world) => {
  const process = world.process(network({ roundTrip: 700 }));
  const short = world.call(process, { ttl: 3_000, timeout: 10_000 });
  const crowd = world.crowd(process, 3, 20_000, { hold: 200 });
  await sleep(3_000);
  process.link.roundTrip = 20;
  assert.equal((await short).outcome, "served");
  await crowd;
});

scenario("waiters that share a signal have released a late grant when the first rejects", 1, async (world) => {
  const { locks } = world.process(network({ roundTrip: 100, heedsSignal: false }));
  const controller = new AbortController();
  const [first, second] = [0, 1].map(() => assert.rejects(locks.acquire("lock", { signal: controller.signal })));
  await sleep(60);
  controller.abort();
  await first;
  assert.ok(world.grants[0].isReleased);
  await second;
});

scenario("L15: overload costs only the excess", 16, async (world) => {
  const link = network({ roundTrip: oneOf(20, 100), recordsHolders: chance(0.5) });
  const { roundTrip } = link;
  const [processes, gap, hold] = [between(1, 2), roundTrip / oneOf(2, 4), between(1, roundTrip)];
  const [shortest, spread, patient] = [between(5, 10) * roundTrip, oneOf(1, 1, 2), oneOf(0, 0, 0.05)];
  const [start, duration, control] = [now(), 80 * roundTrip, new World()];
  const options = () => ({ hold, timeout: chance(patient) ? undefined : between(shortest, spread * shortest) });
  const arrive = (where, how) => times(processes, () => where.arrivals(where.process(link), duration / gap, gap, how));
  // In the control, the same callers arrive, and nobody gives up while grants are counted.
  await Promise.all([arrive(world, options), arrive(control, () => ({ hold, timeout: duration }))]);
  const [served, possible] = [world, control].map((it) => it.served.filter(({ until }) => until < start + duration));
  assert.ok(served.length >= 0.8 * possible.length, `${served.length} of ${possible.length} were served`);
  checkHealthy(world);
});

scenario("L15: overload with mixed settings wastes few grants", 5, async (world) => {
  const options = () => ({ ttl: oneOf(6_000, 9_000), timeout: 1_000 });
  await world.arrivals(world.process(network({ roundTrip: 100 })), 200, 25, options);
  assert.ok(world.grants.length <= world.served.length + 3, `${world.served.length} of ${world.grants.length} used`);
});

scenario("L10, L15: writers that keep giving up get past overlapping readers", 5, async (world) => {
  const link = network({ roundTrip: 20, wakeUps: "prompt" });
  const readers = world.arrivals(world.process(link), 40, 100, () => ({ mode: "shared", hold: 600 }));
  await sleep(500);
  const writers = await world.arrivals(world.process(link), 150, 10, () => ({ timeout: 200 }));
  assert.ok(
    writers.some(({ outcome }) => outcome === "served"),
    "the writers were starved",
  );
  await readers;
  checkHealthy(world);
});

scenario("a writer that continued an attempt has released the turnstile when it rejects", 5, async (world) => {
  const reader = world.call(world.process(network({ roundTrip: 2 })), { mode: "shared", hold: 5_000 });
  const process = world.process(network({ roundTrip: 20 }));
  const writers = await Promise.all([oneOf(5, 500), 2_000].map((timeout) => world.call(process, { timeout })));
  const [, turnstile, another] = world.grants;
  assert.ok(turnstile.isReleased && turnstile.until > writers[1].until && !another);
  await reader;
});

scenario("in a Worker, no attempt or failure passes to another request", 3, async (world) => {
  const process = world.process(network({ roundTrip: 100, ...inWorker }));
  const pair = (timeout) => Promise.all([world.call(process, { timeout }), world.call(process)]);
  assert.equal((await pair(70))[1].token, 2n);
  process.link.fault = "refused";
  const calls = pair();
  process.link.fault = undefined;
  assert.deepEqual(
    (await calls).map(({ failures }) => failures),
    [1, 0],
  );
});

scenario("waiters with different TTLs keep their order unless requests time out", 10, async (world) => {
  const process = world.process(network({ roundTrip: 20 }));
  const calls = [world.call(world.process(network({ roundTrip: 2 })), { hold: 9_000 })];
  process.link.fault = "silent";
  calls.push(world.call(process, { ttl: 3_000 }));
  process.link.fault = oneOf(undefined, "refused");
  await sleep(3_000);
  calls.push(times(5, (_, at) => world.call(process, { ttl: 4_000 + at })));
  process.link.fault = undefined;
  await Promise.all(calls);
  assert.deepEqual(
    world.served.map(({ number }) => number),
    [0, 1, 2, 3, 4, 5, 6],
  );
});

scenario("L16: every waiter learns of an outage, and of its end", 20, async (world) => {
  const process = world.process(network());
  const holder = world.call(world.process(network()), { hold: 20_000 });
  const isMixed = chance(0.5);
  process.link.fault = oneOf("refused", "silent");
  const call = (timeout) => world.call(process, { ttl: isMixed ? between(3_000, 4_000) : 3_000, timeout });
  const [during, after] = [times(10, (_, at) => call(2_000 + at)), times(3, (_, at) => call(9_000 - at))];
  for (const { error, failures } of await during) assert.ok(error.cause && failures > 0, "no failure was reported");
  process.link.fault = undefined;
  for (const { error } of await after) assert.equal(error.cause, undefined);
  await holder;
});

scenario("L16: a try does not take a silent store for a busy lock", 5, async (world) => {
  const process = world.process(network());
  process.link.fault = "silent";
  const waiter = world.call(process, { timeout: 60_000 });
  const tried = await world.call(process, { ifAvailable: true });
  assert.ok(tried.outcome === "denied" && tried.until < (await waiter).until, `it was ${tried.outcome}`);
});

scenario("a try does not race a waiter that is about to get the lock", 5, async (world) => {
  const process = world.process(network({ roundTrip: 20 }));
  const waiters = times(2, () => world.call(process, { hold: 50 }));
  // During the first acquire, the work, the release and the second acquire.
  const tries = [1, 40, 80, 100].map((at) => sleep(at).then(() => world.call(process, { ifAvailable: true })));
  await Promise.all([waiters, ...tries]);
  assert.deepEqual([world.served.length, process.link.requests], [2, 4]);
});

scenario("a try asks the store when the request that it waits for has ended", 6, async (world) => {
  const process = world.process(network({ roundTrip: 100 }));
  // Each of these gives up before its answer, and has no successor with its TTL.
  const waiters = times(20, (_, at) => world.call(process, { ttl: 9_000 + at, timeout: 10 + 60 * at }));
  assert.equal(waited(await world.call(process, { ifAvailable: true })), 110);
  await waiters;
  await sleep(1_000);
  // The second gives up during the release of the first.
  const pair = Promise.all([world.call(process), world.call(process, { timeout: 150 })]);
  await sleep(120);
  assert.equal((await world.call(process, { ifAvailable: true })).outcome, "served");
  await pair;
});

scenario("a try during a release does not queue behind a waiter whose requests time out", 3, async (world) => {
  const process = world.process(network({ roundTrip: 20 }));
  process.link.stall = 600;
  process.link.loses = (request) => request?.term === 6_000_000;
  const first = process.locks.acquire("lock", { ttl: 3_000, onError() {} });
  const waiter = world.call(process, { ttl: 6_000, timeout: 60_000 });
  void (await first).release();
  assert.ok(waited(await world.call(process, { ttl: 6_000, ifAvailable: true })) < 10_000);
  await waiter;
});

scenario("L13: a crowd lets a distant process have its turn", 10, async (world) => {
  const hold = oneOf(50, 200, 500);
  const [near, far] = [2, 60].map((roundTrip) => world.process({ roundTrip, wakeUps: "prompt" }));
  const crowd = world.crowd(near, between(2, 40), 8_000, { hold });
  await sleep(between(1, 2_000));
  const call = await world.call(far);
  // It misses a pause that has begun before it watches the lock.
  assert.ok(waited(call) <= POLL + 2 * hold + 300, `it waited ${waited(call)} ms`);
  await crowd;
});

scenario("L13: a crowd pauses as long as documented, and needs two requests a grant", 10, async (world) => {
  const process = world.process(network({ roundTrip: 2 }));
  const [start, { link }, { grants }] = [now(), process, world];
  await world.crowd(process, between(2, 40), 10_000, { hold: between(50, 100), ttl: oneOf(3_000, 30_000) });
  const pauses = grants.slice(1).map(({ from }, at) => from - grants[at].until - link.roundTrip);
  const idle = pauses.reduce((sum, pause) => sum + pause) / (now() - start);
  const documented = link.wakeUps === "none" ? 1 / 5 : 1 / 11;
  assert.ok(idle > 0.7 * documented && idle <= documented, `the lock was idle for ${idle} of the time`);
  assert.ok(Math.max(...pauses) <= longestPause(link));
  assert.equal(link.requests, 2 * grants.length);
});

scenario("L13: a crowd does not pause while another process has its turns", 10, async (world) => {
  const [far, near] = [20, 2].map((roundTrip) => world.process({ roundTrip, wakeUps: "prompt" }));
  const end = now() + 10_000;
  const crowd = world.crowd(far, between(3, 10), 10_000, { hold: 50 });
  while (now() < end) {
    await sleep(between(300, 500));
    await world.call(near, { hold: 50 });
  }
  await crowd;

  const grants = world.grants.filter(({ from }) => from < end);
  const gaps = grants.slice(1).map(({ from }, at) => from - grants[at].until);
  assert.ok(Math.max(...gaps) <= 2 * far.link.roundTrip, `the lock was free for ${Math.max(...gaps)} ms`);
});

scenario("L13, L16: a pause outlasts its first waiter, and a try asks the store during it", 10, async (world) => {
  const process = world.process(network({ roundTrip: 20 }));
  const holders = times(2, () => world.call(process, { hold: 1_500 }));
  const waiters = Promise.all([world.call(process, { timeout: 3_090 }), world.call(process)]);
  // The second release takes from 3,060 to 3,080 ms.
  await sleep(oneOf(3_070, 3_085, 3_100));
  const tried = await world.call(process, { ifAvailable: true });
  assert.ok(tried.outcome === "served" && waited(tried) <= 30, `it was ${tried.outcome} after ${waited(tried)} ms`);
  const [[, second], [, last]] = [await holders, await waiters];
  assert.equal(waited(second), 1_560, "a single hand-off has no pause");
  assert.ok(waited(last) >= 3_200, "the pause ended early");
});

scenario("a manager hands over without a timer, and without asking for a lock that it holds", 1, async () => {
  const [start, store, asked] = [now(), memory(), []];
  const locks = new LockManager(fromFunction((call) => (asked.push(call.request.kind), store.ask(call))));
  await times(5_000, () => locks.request("nightly", () => {}));
  assert.equal(now(), start);
  assert.deepEqual(asked, Array.from({ length: 5_000 }, () => ["acquire", "release"]).flat());
});

scenario("L13: the memory store needs no pause to give another manager its turn", 1, async () => {
  const [start, store] = [now(), memory()];
  const [crowd, other] = [new LockManager(store), new LockManager(store)];
  const jobs = times(5, () => crowd.request("nightly", () => sleep(2_000)));
  await sleep(5_000);
  assert.equal(await other.request("nightly", now), start + 6_000);
  await jobs;
  assert.equal(now(), start + 10_000);
});
