// What a waiter for a full semaphore sends, and how soon it gets a slot. All times are fake.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import FakeTimers from "@sinonjs/fake-timers";

// Installed before the package loads, so that its leases count no real time.
const clock = FakeTimers.install({ now: 1e12, toFake: ["setTimeout", "clearTimeout", "Date", "performance"] });
const { LockManager, fromFunction } = await import("tenure");
const { LockObject, durableObject } = await import("tenure/durable-object");
const { memory } = await import("tenure/memory");

async function pass(ms) {
  for (const end = clock.now + ms; clock.now < end; clock.tick(25)) await setImmediate();
}

// Each backend returns a function that opens a client, which calls `sent` before each request.
function objects() {
  const all = new Map();
  const create = (data = new Map()) => {
    const storage = { get: async (key) => data.get(key), put: async (key, value) => void data.set(key, value) };
    return new LockObject({ storage });
  };
  return (sent) =>
    durableObject({
      idFromName: (name) => all.get(name) ?? all.set(name, create()).get(name),
      get: (object) => ({ fetch: (url, init) => (sent(JSON.parse(init.body)), object.fetch(new Request(url, init))) }),
    });
}

function polled(store = memory()) {
  return (sent) => fromFunction((call) => (sent(call.request), store.ask(call)));
}

function watched(store = memory()) {
  return (sent) => ({ ...store, ask: (call) => (sent(call.request), store.ask(call)) });
}

/** Fills a semaphore, and starts a waiter. */
async function waitAtFull(t, open, options, onSend = () => {}) {
  const manager = (sent = () => {}) => {
    const locks = new LockManager(open(sent));
    t.after(() => locks.close());
    return locks;
  };
  const [holder, others] = [manager(), manager()];
  const scene = { holder, permit: await holder.acquire("api", options), sent: 0, granted: false };
  for (let held = 1; held < options.limit; held++) await others.acquire("api", options);
  // The renewals are those of the semaphore's queue.
  const waiter = manager((request) => (onSend(request), request.kind === "renew" || scene.sent++));
  waiter.acquire("api", options).then(
    () => (scene.granted = true),
    () => {},
  );
  return scene;
}

// The requests a second, and the longest delays after a release and after an expiry, in ms.
for (const [backend, options, rate, afterRelease, afterExpiry] of [
  [objects, { limit: 4, ttl: 30_000 }, 2.5, 50, 50],
  [objects, { limit: 32, ttl: 2_000, slotsOnly: true }, 2.5, 50, 50],
  [objects, { limit: 128, ttl: 30_000 }, 2.5, 50, 50],
  [polled, { limit: 8, ttl: 30_000, slotsOnly: true }, 8.5, 1_200, 200],
  [polled, { limit: 128, ttl: 2_000, slotsOnly: true }, 8.5, 16_500, 16_500],
  [watched, { limit: 128, ttl: 30_000 }, 8.5, 50, 200],
]) {
  const title = `${backend.name}, limit ${options.limit}, ttl ${options.ttl}`;

  test(`${title}: a waiter's requests are bounded, and it takes a released slot`, async (t) => {
    const scene = await waitAtFull(t, backend(), options);
    await pass(5_000);
    assert.ok(scene.sent <= 3 * options.limit + 70, `${scene.sent} requests at first`);
    scene.sent = 0;
    await pass(70_000);
    assert.ok(scene.sent <= 70 * rate, `${scene.sent} requests in 70 s`);
    assert.ok(!scene.granted);
    await scene.permit.release();
    await pass(afterRelease);
    assert.ok(scene.granted);
  });

  test(`${title}: a waiter takes the slot of a dead holder`, async (t) => {
    const scene = await waitAtFull(t, backend(), options);
    // Just after the first renewal.
    await pass(options.ttl / 3 + 50);
    await scene.holder.close();
    await pass(options.ttl + afterExpiry);
    assert.ok(scene.granted);
  });
}

test("a watch that could not be reopened is tried again", async (t) => {
  let watches = 0;
  const scene = await waitAtFull(t, objects(), { limit: 16 }, ({ kind }) => {
    if (kind === "watch" && ++watches > 16 && watches <= 32) throw new Error("the object is restarting");
  });
  await pass(62_000);
  assert.equal(watches, 48);
  await scene.permit.release();
  await pass(50);
  assert.ok(scene.granted);
});

test("no poll of the memory store times out while fake timers advance synchronously", async (t) => {
  const errors = [];
  await waitAtFull(t, watched(), { limit: 4, onError: (error) => errors.push(error.message) });
  await pass(1_000);
  clock.tick(60_000);
  assert.deepEqual(errors, []);
});

test("the watch of a free slot is not extended", async (t) => {
  let hints = 0;
  const request = { kind: "watch", nonce: 1n };
  await objects()(() => {}).ask({ lock: "free", request, slots: 128, signal: t.signal, hint: () => hints++ });
  await pass(31_000);
  assert.equal(hints, 1);
});

test("the claims in a store's queue do not grow with the limit", async (t) => {
  let claims = 0;
  const ask = async ({ lock, request: { kind, nonce, term } }) => {
    if (kind === "enqueue") return { kind: "enqueued", nonce, term };
    if (kind !== "claim") return { kind: { renew: "renewed", watch: "watching", release: "released" }[kind], term };
    claims++;
    return lock.includes("~slot~")
      ? { kind: "notYet" }
      : { kind: "granted", nonce, token: 1n, promise: { kind: "place" } };
  };
  const locks = new LockManager({ waiting: "queue", ask });
  t.after(() => locks.close());
  locks.acquire("api", { limit: 64, slotsOnly: true }).catch(() => {});
  await pass(1_000);
  claims = 0;
  await pass(32_000);
  assert.ok(claims > 0 && claims <= 32 * 8, `${claims} claims in 32 s`);
});

test("a waiter whose timers run once a second, as in a hidden tab, keeps its pace", async (t) => {
  const scene = await waitAtFull(t, polled(), { limit: 32, slotsOnly: true });
  await pass(5_000);
  scene.sent = 0;
  for (let second = 0; second < 10; second++) await setImmediate(clock.jump(1_000));
  assert.ok(scene.sent >= 70 && scene.sent <= 85, `${scene.sent} polls in 10 s`);
});

test("watches are reopened soon after a long outage", async (t) => {
  let [isDown, watches] = [false, 0];
  await waitAtFull(t, objects(), { limit: 8 }, ({ kind }) => {
    if (kind === "watch" && isDown) throw new Error("the object is restarting");
    if (kind === "watch") watches++;
  });
  await pass(1_000);
  isDown = true;
  await pass(80_000);
  [isDown, watches] = [false, 0];
  await pass(16_000);
  assert.equal(watches, 8);
});
