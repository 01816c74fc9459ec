// The queue in a Durable Object, in a seeded simulation with virtual time (L22). Every scenario also checks that holders
// exclude each other, that no lease outlasts what is stored, and that no timer is left.
import assert from "node:assert/strict";
import { test } from "node:test";

import { between, chance, forSeeds, installFakeTime, now, oneOf, sleep } from "./simulation/time.mjs";

installFakeTime();
const { LOCK, ObjectWorld } = await import("./simulation/object-world.mjs");

/** How long an entry can outlast its waiter, in ms: an open claim, and then a reservation. */
const LAPSE = 5_500;
const RESERVATION = 2_000;

const scenario = (title, seeds, run) => test(title, () => forSeeds(seeds, () => run(new ObjectWorld())));
const waited = ({ from, until }) => until - from;
const requestsOf = (calls) => calls.reduce((sum, { requests }) => sum + requests, 0);
const anyDistance = () => ({ roundTrip: oneOf(2, 10, 150) });

function assertServedInOrder(world, calls) {
  const arrivals = world.served.filter((call) => calls.includes(call)).map(({ arrival }) => arrival);
  const expected = calls.map(({ arrival }) => arrival).toSorted((a, b) => a - b);
  assert.deepEqual(arrivals, expected);
}

function assertNoErrors(calls) {
  assert.deepEqual(
    calls.flatMap(({ errors }) => errors),
    [],
  );
}

/** Starts a holder, and resolves once it has the lock. */
async function hold(world, duration, options) {
  void world.call({ hold: duration, ...options });
  await sleep(50);
}

/** Sends one message to the object, and returns the kind of its reply. */
async function send(world, message) {
  const init = { method: "POST", body: JSON.stringify(message) };
  const response = await world.host().fetch("https://tenure.invalid/v1", init);
  return (await response.json()).kind;
}

scenario("near and far waiters are served in the order of their arrival", 10, async (world) => {
  const calls = await world.arrivals(20, 20, () => ({ ...anyDistance(), ttl: oneOf(2_000, 30_000) }));
  assertServedInOrder(world, calls);
  assertNoErrors(calls);
});

scenario("a grant costs at most five requests in a burst, and two without one", 3, async (world) => {
  assert.equal((await world.call()).requests, 2);

  const calls = await world.arrivals(60, 1);
  assert.ok(requestsOf(calls) <= 5 * calls.length, `${requestsOf(calls)} requests`);
});

scenario("a long wait costs less than a request in two seconds, and keeps its place", 3, async (world) => {
  await hold(world, 100_000);
  const calls = await world.arrivals(3, 1_000);
  assertServedInOrder(world, calls);
  assertNoErrors(calls);
  for (const { requests } of calls) assert.ok(requests < 50, `${requests} requests in 100 s`);
});

scenario("no claim times out on a link that takes most of the attempt timeout", 5, async (world) => {
  await hold(world, 5_000);
  const call = await world.call({ ttl: 3_000, roundTrip: between(300, 450) });
  assert.ok(call.isServed);
  assertNoErrors([call]);
});

scenario("the requests of a manager at module level are served in order with the others", 10, async (world) => {
  const locks = world.manager({ roundTrip: 10, requests: 0 });
  await hold(world, 3_000);
  const calls = [];
  while (calls.length < 12) {
    calls.push(world.call(chance(0.5) ? { locks } : {}));
    await sleep(50);
  }

  const expected = await Promise.all(calls);
  assert.deepEqual(world.served.slice(1), expected);
});

scenario("a reader does not use another's turn to pass a writer of its own manager", 5, async (world) => {
  const locks = world.manager({ roundTrip: 2, requests: 0 });
  await hold(world, 1_000);
  const calls = [];
  for (const options of [{}, { mode: "shared" }, { locks }, { locks, mode: "shared" }]) {
    calls.push(world.call(options));
    await sleep(50);
  }

  const expected = await Promise.all(calls);
  assert.deepEqual(world.served.slice(1), expected);
});

scenario("a writer whose request was lost does not block its manager's reader", 3, async (world) => {
  const locks = world.manager({ roundTrip: 2, requests: 0 });
  world.faults = { lost: 1 };
  const calls = [world.call({ locks, ttl: 5_000 }), world.call({ locks, mode: "shared" })];
  await sleep(100);
  world.faults = {};

  for (const call of await Promise.all(calls)) assert.ok(call.isServed && waited(call) < 5_000);
});

scenario("an expiry wakes the first waiter", 5, async (world) => {
  const ttl = between(2_000, 9_000);
  await hold(world, 60_000, { ttl, vanishesAfter: 20 });
  const calls = await world.arrivals(3, 10);
  assertServedInOrder(world, calls);
  assert.ok(waited(world.served[1]) < ttl + 50);
});

scenario("a try is answered at once, overtakes nobody, and delays nobody", 10, async (world) => {
  const waiting = world.arrivals(10, 1, () => ({ roundTrip: 100 }));
  await sleep(100);
  const tries = await world.arrivals(40, 20, () => ({ ifAvailable: true, mode: oneOf("exclusive", "shared") }));

  for (const call of tries) assert.ok(!call.isServed && waited(call) <= 25);
  for (const call of await waiting) assert.ok(waited(call) <= 10 * 305);
});

scenario("waiters that give up delay nobody, and the others keep their order", 20, async (world) => {
  await hold(world, 1_000);
  const calls = await world.arrivals(20, 5, () => (chance(0.7) ? { timeout: between(300, 600) } : {}));

  const staying = calls.filter(({ error }) => !error);
  assertServedInOrder(world, staying);
  for (const call of staying) assert.ok(waited(call) <= 1_000 + staying.length * 125);
});

scenario("a vanished waiter gets only a reservation", 10, async (world) => {
  await hold(world, 500);
  const [vanished, next] = await world.arrivals(2, 10, (index) => (index === 0 ? { vanishesAfter: 100 } : {}));
  assert.ok(!vanished.isServed && next.isServed);
  assert.ok(waited(next) <= 500 + RESERVATION + 50, `it waited ${waited(next)} ms`);
});

scenario("vanished waiters do not add up, and the others keep their order", 10, async (world) => {
  await hold(world, between(1_000, 8_000));
  const calls = await world.arrivals(50, 2, (index) => (index % 10 < 9 ? { vanishesAfter: between(300, 700) } : {}));

  const staying = calls.filter(({ hasVanished }) => !hasVanished);
  assertServedInOrder(world, staying);
  const lastIdle = Math.max(world.served[0].until + 8_000, calls[0].from + 1_000 + LAPSE);
  assert.ok(world.served.at(-1).until <= lastIdle + staying.length * 125);
});

scenario("a trickle of waiters that vanish does not keep a free lock idle", 5, async (world) => {
  await hold(world, 9_000);
  const gap = between(800, 1_900);
  const calls = [];
  while (calls.length < 30) {
    calls.push(world.call({ hold: 20, vanishesAfter: 3_000, finishesWork: true }));
    await sleep(gap);
  }

  const late = (await Promise.all(calls)).filter(({ from }) => from > world.served[0].until + 9_000 + 2 * LAPSE);
  assert.ok(late.length > 0 && late.every(({ isServed }) => isServed));
});

scenario("a restart loses only the order", 20, async (world) => {
  const waiting = world.arrivals(15, 10, anyDistance);
  await sleep(between(0, 1_500));
  world.host().restart();

  for (const call of await waiting) assert.ok(call.isServed && waited(call) < 15_000);
});

scenario("late, lost and repeated messages, vanished waiters and restarts harm no lease", 30, async (world) => {
  world.faults = { lost: oneOf(0, 0.05, 0.2), late: oneOf(0, 0.05, 0.2), repeated: oneOf(0, 0.3) };
  const locks = world.manager({ roundTrip: 10, requests: 0 });
  const waiting = world.arrivals(12, 700, () => ({
    ...anyDistance(),
    ...oneOf({}, {}, { locks }, { locks }, { as: "racer" }),
    mode: oneOf("exclusive", "exclusive", "exclusive", "shared"),
    ttl: oneOf(2_000, 6_000),
    hold: oneOf(1, 300, 7_000),
    ...oneOf({}, {}, { timeout: between(1, 5_000) }, { vanishesAfter: between(1, 9_000) }),
  }));
  for (let phase = 0; phase < 4; phase++) {
    await sleep(between(1, 10_000));
    if (chance(0.4)) world.host().restart();
  }
  world.faults = {};

  for (const { number, isServed, error } of await waiting) {
    assert.ok(isServed || error.name === "AbortError", `call ${number} was denied`);
  }
  // Repeats are over, and whatever they were granted has expired.
  await sleep(20_000);
  assert.ok((await world.call({ ifAvailable: true })).isServed);
});

for (const [title, options] of Object.entries({
  "a client without a queue": { as: "racer" },
  "a reader": { mode: "shared" },
  "a permit": { limit: 2 },
  "a candidate": { as: "candidate" },
  "a page": { as: "page" },
  "a page whose endpoint allows take-overs": { as: "page with take-overs" },
})) {
  scenario(`${title} gets a turn in the first round of a saturated queue`, 3, async (world) => {
    const crowd = world.crowd(8, 6_000);
    await sleep(between(300, 1_000));
    const call = await world.call({ ...options, ...anyDistance() });
    await crowd;

    // A round takes a second, and a page needs one poll before it and one after it.
    assert.ok(call.isServed && waited(call) < 4_200, `it waited ${waited(call)} ms`);
  });
}

scenario("a crowd without a queue and one in the queue share the lock", 3, async (world) => {
  const crowds = await Promise.all([world.crowd(5, 6_000), world.crowd(5, 6_000, { as: "racer" })]);
  const [queued, racing] = crowds.map(({ length }) => length);
  assert.ok(queued <= 2 * racing && racing <= 2 * queued, `they had ${queued} and ${racing} turns`);
});

scenario("waiting readers share one turn, and overlapping ones do not keep a writer out", 3, async (world) => {
  const readers = world.crowd(6, 5_000, { mode: "shared", hold: 300 });
  const writers = await world.crowd(4, 5_000);
  for (const call of [...writers, ...(await readers)]) assert.ok(waited(call) < 2_500, `${waited(call)} ms`);
});

scenario("a page's occasional tries delay nobody", 3, async (world) => {
  const crowd = world.crowd(3, 8_000);
  for (let tries = 0; tries < 3; tries++) {
    await sleep(2_100);
    await world.call({ as: "page", ifAvailable: true });
  }
  for (const call of await crowd) assert.ok(waited(call) < 400, `it waited ${waited(call)} ms`);
});

scenario("a racer that has left delays the queue by one reservation", 5, async (world) => {
  const waiting = world.arrivals(10, 20);
  await sleep(100);
  await world.call({ as: "racer", timeout: 150 });
  for (const call of await waiting) assert.ok(waited(call) <= 10 * 125 + RESERVATION);
});

for (const [title, options, cycle] of [
  ["near waiters time out", { roundTrip: 10, timeout: 1_000 }, 110],
  ["far waiters time out", { roundTrip: 150, timeout: 1_000 }, 250],
]) {
  scenario(`an overloaded lock stays in use while ${title}`, 3, async (world) => {
    await world.arrivals(300, 30, () => options);
    const possible = (now() - world.calls[0].from - options.timeout) / cycle;
    assert.ok(world.served.length >= 0.7 * possible, `${world.served.length} of ${possible} were served`);
  });
}

scenario("an overloaded lock stays in use while its waiters vanish", 3, async (world) => {
  // Holders are spared, because the lease of one that vanishes would stay for its TTL.
  await world.arrivals(400, 50, () => ({ vanishesAfter: 1_000, finishesWork: true }));
  assert.ok(world.served.length >= 80, `${world.served.length} were served`);
});

scenario("a waiter without a timeout is served at an overloaded lock", 3, async (world) => {
  const load = world.arrivals(300, 30, () => ({ timeout: 1_000 }));
  await sleep(between(2_000, 3_000));
  const call = await world.call({ roundTrip: 150 });
  await load;
  assert.ok(waited(call) < 4_000, `it waited ${waited(call)} ms`);
});

scenario("waiters beyond the queue's limit are refused, and woken when there is room", 1, async (world) => {
  await hold(world, 500);
  const enqueue = (number) => send(world, { kind: "acquire", nonce: number.toString(16), ttl: 30_000, enqueue: true });

  for (let number = 1; number <= 1_000; number++) assert.equal(await enqueue(number), "queued");
  assert.deepEqual([await enqueue(1_001), await enqueue(1_000)], ["busy", "queued"]);
  assert.ok(waited(await world.call()) <= RESERVATION + 50);
});

scenario("a repeated claim gets its full TTL, and one after the release gets nothing", 1, async (world) => {
  const claim = (ttl) => send(world, { kind: "claim", nonce: "7", ttl, open: 0 });
  await hold(world, 100);
  assert.equal(await send(world, { kind: "acquire", nonce: "7", ttl: 1_000, enqueue: true }), "queued");
  await sleep(100);
  assert.equal(await claim(1_000), "granted");

  await sleep(900);
  assert.deepEqual([await claim(1_000), await claim(1)], ["granted", "granted"]);
  await sleep(999);
  assert.equal(await send(world, { kind: "release", nonce: "7" }), "released");
  assert.equal(await claim(1_000), "gone");
});

scenario("an entry with a holder's nonce does not renew its expired lease", 1, async (world) => {
  const client = { roundTrip: 2, requests: 0 };
  const { queue } = world.store(client);
  const shared = { lock: LOCK, signal: new AbortController().signal };
  const machine = (hint) => (kind) =>
    queue.ask({ ...shared, hint, respondBy: Infinity, request: { kind, nonce: 7n, term: 1e6 } });
  const [holder, network] = [machine(() => {}), machine(() => {})];

  assert.equal((await holder("enqueue")).kind, "granted");
  await sleep(1_000);
  await hold(world, 500);
  assert.equal((await network("enqueue")).kind, "enqueued");
  assert.equal((await holder("renew")).kind, "gone");
});
