// The waiters of one store for a semaphore, on a store that takes a slot and the shared hold one after the other.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, StoreError, memory } from "tenure";

import { deferred, intercepted, sleep, until } from "./behaviour/helpers.mjs";

const timeout = { timeout: 60_000 };
const long = { ttl: 3_600_000 };
const range = (length) => Array.from({ length }, (_, number) => number);

/** Returns a client of `server` with its own local queues, which lists its acquires and releases. */
function client(server, waiting = server.waiting) {
  const sent = { acquire: [], release: [] };
  const record = ({ kind, nonce }, send, lock) => (sent[kind]?.push({ lock, nonce }), send());
  return { ...intercepted(server, record), waiting, sent };
}

const acquire = (store, options, name = "a") => new LockManager(store, long).acquire(name, options);

/** Makes the server forget the slot that `store` asked for last. */
function breakSlot(server, store) {
  const { lock, nonce } = store.sent.acquire.at(-1);
  return server.ask({ lock, request: { kind: "release", nonce } });
}

test("waiters of all managers are granted in order, and ask only for a free slot", timeout, async () => {
  for (const limit of [3, 128]) {
    const [store, order] = [client(memory()), []];
    const held = await Promise.all(range(limit).map(() => acquire(store, { limit })));
    const waiting = range(200).map((number) => acquire(store, { limit }).finally(() => order.push(number)));
    for (const next of waiting) {
      await held.shift().release();
      held.push(await next);
    }
    assert.deepEqual(order, range(200));
    assert.equal(store.sent.acquire.length, limit + 200);
    await Promise.all(held.map((permit) => permit.release()));
  }
});

test("behind another client, one waiter asks the store and the order is kept", timeout, async () => {
  const [server, limit, order] = [memory(), 12, []];
  const held = await Promise.all(range(limit).map(() => acquire(server, { limit })));
  const store = client(server);
  const use = (number) => new LockManager(store, long).request("a", { limit }, () => order.push(number));
  const waiting = [use(0)];
  const forQueue = () => store.sent.acquire.filter(({ lock }) => lock === "a~queue~12").length;
  await until(forQueue);
  waiting.push(...range(19).map((number) => use(number + 1)));
  await sleep(20);
  assert.equal(forQueue(), 1);
  await held.pop().release();
  await Promise.all(waiting);
  assert.deepEqual(order, range(20));
  await Promise.all(held.map((permit) => permit.release()));
});

test("after a refusal, a crowd asks for the free slots together again", timeout, async () => {
  const [server, limit] = [memory(), 32];
  const held = await Promise.all(range(limit).map(() => acquire(server, { limit })));
  const asks = { queued: false, now: 0, most: 0 };
  const count = async ({ kind }, send, lock) => {
    asks.queued ||= lock === "a~queue~32";
    // The first waiter asks for all slots at once. The others ask for one each, once it has left the queue.
    if (kind !== "acquire" || !lock.includes("~slot~") || granted.length === 0) return send();
    asks.most = Math.max(asks.most, ++asks.now);
    await sleep(5);
    asks.now--;
    return send();
  };
  const [store, granted] = [intercepted(server, count), []];
  const waiting = range(limit).map(async () => granted.push(await acquire(store, { limit })));
  await until(() => asks.queued);
  await Promise.all([...held.map((permit) => permit.release()), ...waiting]);
  assert.ok(asks.most >= 4, `${asks.most} at once`);
  await Promise.all(granted.map((permit) => permit.release()));
});

test("another client gets its turn beside a crowd", timeout, async () => {
  for (const waiting of ["poll", "pollAndWatch"]) {
    const server = memory();
    const store = client(server, waiting);
    const work = { done: false };
    const crowd = range(20).map(async () => {
      while (!work.done) await new LockManager(store).request("a", { limit: 1 }, () => sleep(1));
    });
    await new LockManager(client(server, waiting)).request("a", { limit: 1 }, () => (work.done = true));
    await Promise.all(crowd);
  }
});

test("a waiter takes a lost queue again", timeout, async () => {
  const server = memory();
  const [held, store] = [await acquire(server, { limit: 1 }), client(server, "poll")];
  const waiting = acquire(store, { limit: 1, ttl: 12_000 });
  const forQueue = () => store.sent.acquire.filter(({ lock }) => lock === "a~queue~1");
  await until(() => forQueue().length);
  await server.ask({ lock: "a~queue~1", request: { kind: "release", nonce: forQueue()[0].nonce } });
  await until(() => forQueue().length > 1);
  await held.release();
  await (await waiting).release();
});

test("a lost permit frees its place, and its release frees no second one", timeout, async () => {
  const server = memory();
  const store = client(server);
  const lost = await acquire(store, { limit: 1, ttl: 12_000 });
  await breakSlot(server, store);
  const next = await acquire(store, { limit: 1 });
  assert.ok(lost.signal.aborted);
  await lost.release();
  const before = store.sent.acquire.length;
  const last = acquire(store, { limit: 1 });
  await sleep(20);
  assert.equal(store.sent.acquire.length, before);
  await next.release();
  await (await last).release();
});

test("ifAvailable asks the store even if the local places are taken", timeout, async () => {
  const server = memory();
  const store = client(server);
  const unaware = await acquire(store, { limit: 1 });
  await breakSlot(server, store);
  const next = await acquire(store, { limit: 1, ifAvailable: true });
  assert.equal(await acquire(store, { limit: 1, ifAvailable: true }), null);
  assert.deepEqual([await unaware.release(), await next.release()], [false, true]);
});

test("waiters that are aborted or closed leave no place taken", timeout, async () => {
  const [server, limit] = [memory(), 3];
  const store = client(server);
  const held = [await acquire(store, { limit }), await acquire(server, { limit }), await acquire(server, { limit })];
  const [locks, controller] = [new LockManager(store), new AbortController()];
  const ended = range(4).flatMap(() => [
    assert.rejects(locks.acquire("a", { limit }), { name: "LeaseDeniedError", reason: "cancelled" }),
    assert.rejects(acquire(store, { limit, signal: controller.signal }), { name: "AbortError" }),
    assert.rejects(acquire(store, { limit, signal: AbortSignal.timeout(1) }), { name: "TimeoutError" }),
  ]);
  await until(() => store.sent.acquire.some(({ lock }) => lock === "a~queue~3"));
  assert.ok((await locks.query()).pending.length >= 4);
  controller.abort();
  await Promise.all([locks.close(), ...ended]);
  assert.deepEqual(await locks.query(), { held: [], pending: [] });
  // The first permit keeps the queue in use.
  await Promise.all(held.splice(1).map((permit) => permit.release()));
  held.push(await acquire(store, { limit }), await acquire(store, { limit }));
  await Promise.all(held.map((permit) => permit.release()));
});

test("a local waiter learns of a failing store, and of an invalid option at once", timeout, async () => {
  const [failure, failed] = [new StoreError({ kind: "notSent" }, "it is down"), deferred()];
  const store = { ...memory(), ask: () => Promise.reject(failure) };
  let failures = 0;
  const locks = new LockManager(store, { onError: () => ++failures === 3 && failed.resolve() });
  const first = assert.rejects(locks.acquire("a", { limit: 1 }), { reason: "cancelled" });
  const controller = new AbortController();
  const behind = acquire(store, { limit: 1, signal: controller.signal });
  await assert.rejects(acquire(store, { limit: 1, ttl: 1_000, grace: 2_000 }), RangeError);
  await failed.promise;
  controller.abort();
  await assert.rejects(behind, { name: "AbortError", cause: failure });
  await Promise.all([locks.close(), first]);
});

test("each store, name and limit has its own queue", timeout, async () => {
  const store = memory();
  const held = [
    await acquire(store, { limit: 1 }),
    await acquire(store, { limit: 2 }),
    await acquire(store, { limit: 1 }, "b"),
    await acquire(memory(), { limit: 1 }),
  ];
  for (const permit of held) assert.equal(await permit.release(), true);
});
