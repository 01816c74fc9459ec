// The Web Locks API: what is the same, and the differences that docs/reference/javascript.md lists.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, StoreError } from "tenure";

import { inFakeTime } from "./fake-time.mjs";
import { memory } from "./portable/memory-store.mjs";
import { cases } from "./portable/web-locks.mjs";

const limit = { timeout: 60_000 };
const nameOf = (lease) => lease.name;

for (const [title, check] of Object.entries(cases)) test(title, limit, () => check(new LockManager(memory()), title));

test("the next request follows one that was lost, denied or aborted", limit, async () => {
  const store = memory();
  const locks = new LockManager(store, { ttl: 60_000 });
  await inFakeTime(() => {
    const lost = locks.request("lost", () => (store.holders.clear(), new Promise(() => {})));
    return Promise.all([assert.rejects(lost, { reason: "gone" }), locks.request("lost", nameOf)]);
  });

  store.fault = () => {
    store.fault = undefined;
    throw new StoreError({ kind: "refused", permanent: true }, "no");
  };
  const denied = locks.request("denied", nameOf);
  await Promise.all([assert.rejects(denied, { reason: "failed" }), locks.request("denied", nameOf)]);

  const controller = new AbortController();
  const aborted = locks.request("aborted", { signal: controller.signal }, nameOf);
  const next = locks.request("aborted", nameOf);
  controller.abort();
  await Promise.all([assert.rejects(aborted, { name: "AbortError" }), next]);
});

test("on a store with a queue, each request takes its place there at once and in order", limit, async () => {
  const line = [];
  let token = 0n;
  const grant = (nonce, promise) => ({ kind: "granted", nonce, token: ++token, promise });
  async function ask({ request: { kind, nonce, term } }) {
    if (kind === "enqueue" && line.push(nonce) === 1) return grant(nonce, { kind: "term", term });
    if (kind === "enqueue") return { kind: "enqueued", nonce, term };
    if (kind === "claim") return line[0] === nonce ? grant(nonce, { kind: "place" }) : { kind: "notYet" };
    if (kind === "release") line.splice(line.indexOf(nonce), 1);
    return { kind: { release: "released", renew: "renewed", watch: "watching" }[kind], term };
  }
  const [ours, theirs] = [1, 2].map(() => new LockManager({ waiting: "queue", ask }));
  const granted = [];
  const lease = await ours.acquire("nightly");
  const requests = [1, 2].map((number) => ours.request("nightly", () => granted.push(number)));
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.equal(line.length, 3);
  requests.push(theirs.request("nightly", () => granted.push(3)));
  await Promise.all([lease.release(), ...requests]);
  assert.deepEqual(granted, [1, 2, 3]);
});

test("ifAvailable waits for this manager's own release", limit, async () => {
  const locks = new LockManager(memory());
  void (await locks.acquire("nightly")).release();
  assert.equal(await locks.request("nightly", { ifAvailable: true }, nameOf), "nightly");
});

test("an abort between the grant and the callback releases the lease", limit, async () => {
  // The abort is tried after each number of microtasks, so one of them falls in between.
  for (let delay = 0; delay < 12; delay++) {
    const [store, controller] = [memory(), new AbortController()];
    const { signal } = controller;
    const outcome = new LockManager(store).request("nightly", { signal }, () => signal.aborted).catch(() => false);
    for (let turn = 0; turn < delay; turn++) await Promise.resolve();
    controller.abort();
    assert.equal(await outcome, false, `the callback ran after an abort at ${delay}`);
    await new Promise((resolve) => setTimeout(resolve, 0));
    assert.equal(store.holders.size, 0);
  }
});

test("names and options that are unambiguous are accepted, although the standard refuses them", limit, async () => {
  const locks = new LockManager(memory(), { ttl: "5000" });
  assert.equal(await locks.request("-nightly", nameOf), "-nightly");
  assert.equal(await locks.request("a", { ifAvailable: true, signal: new AbortController().signal }, nameOf), "a");
  assert.equal(await locks.request("a", { signal: null }, nameOf), "a");
  assert.equal(await locks.request(7n, nameOf), "7");
  assert.equal(await locks.request({ toString: () => "order 7" }, nameOf), "order 7");
  assert.equal(await locks.request("🔒", nameOf), "🔒");
});

test("a name that could be confused with another is refused", limit, async () => {
  const locks = new LockManager(memory());
  const names = [undefined, null, NaN, {}, Object.create(null), new Map(), ["a", "b"], new Date(), nameOf];
  for (const name of names) await assert.rejects(locks.acquire(name), /^TypeError: a lock's name must be a string/);
  for (const name of ["a\ud800", "\udc00a"]) await assert.rejects(locks.acquire(name), /unpaired surrogate/);
});
