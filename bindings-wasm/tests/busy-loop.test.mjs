// A holder whose event loop pauses. Time is simulated, and timers run before replies are read, as in Node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";

import FakeTimers from "@sinonjs/fake-timers";

const fake = FakeTimers.install({ toFake: ["setTimeout", "clearTimeout", "Date", "performance"] });
// Loaded now, it counts no real time.
const { LockManager, StoreError } = await import("tenure");

const TTL = 60_000;

/** Holds a lease at a store whose replies to a renewal are read after `trips` turns. A quorum's first node is down. */
async function hold(trips, isQuorum) {
  const [errors, unread] = [[], new Set()];
  const ask = async ({ request: { kind, nonce, term } }, node) => {
    if (kind === "renew") await new Promise((read) => unread.add({ trips, read }));
    if (node === 0) throw new StoreError({ kind: "notSent" }, "down");
    if (kind === "acquire") return { kind: "granted", nonce, token: 1n, promise: { kind: "term", term } };
    if (kind === "lock") return { kind: "locked", nonce, term, accepted: true };
    return { kind: { renew: "renewed", raise: "raised", release: "released" }[kind], term };
  };
  const store = { ask, quorum: isQuorum ? { size: 3, ask: (node, call) => ask(call, node) } : undefined };
  const onError = ({ message }) => message === "down" || errors.push(message);
  const lease = await new LockManager(store, { ttl: TTL, onError }).acquire("batch");
  async function read() {
    for (const reply of unread) {
      if (--reply.trips > 0) continue;
      unread.delete(reply);
      reply.read();
      await turn();
    }
  }
  /** Blocks for `ms`, and then runs the timer that has become due, unless `timers` is false, and the replies. */
  async function pause(ms, timers = true) {
    const before = new Set(unread);
    // Moving the wall clock runs no timer.
    fake.setSystemTime(Date.now() + ms);
    if (timers) fake.next();
    const sent = [...unread].filter((reply) => !before.has(reply));
    for (const reply of sent) unread.delete(reply);
    await read();
    for (const reply of sent) unread.add(reply);
    await turn();
  }
  return { lease, errors, pause, isRenewing: () => unread.size > 0 };
}

for (const [title, isQuorum] of Object.entries({ "one store": false, "a quorum": true })) {
  const run = (name, trips, check) =>
    test(`${title}: ${name}`, async () => {
      const held = await hold(trips, isQuorum);
      try {
        await check(held);
      } finally {
        await held.lease.release();
        fake.runAll();
      }
    });

  run("a lease outlasts repeated pauses", 1, async ({ lease, errors, pause }) => {
    for (let chunk = 0; chunk < 20; chunk++) await pause(TTL / 5);
    assert.deepEqual([lease.signal.aborted, errors], [false, []]);
  });

  run("a renewal may take several turns", 3, async ({ lease, errors, pause }) => {
    for (let chunk = 0; chunk < 30; chunk++) await pause(TTL / 10);
    assert.deepEqual([lease.signal.aborted, errors], [false, []]);
  });

  run("a reply that is read after the deadline extends nothing", 1, async ({ lease, pause, isRenewing }) => {
    while (!isRenewing()) await pause(0);
    await pause(0.7 * TTL, false);
    assert.throws(() => lease.check(), { reason: "expired" });
  });

  run("a silent store is asked again, and the grace period starts on time", Infinity, async (held) => {
    const start = Date.now();
    while (!held.lease.signal.aborted) await held.pause(TTL / 100);
    assert.match(held.errors[0], /did not answer in time/);
    assert.ok(Date.now() - start < TTL - 3_000, `${Date.now() - start} ms`);
  });

  run("a renewal in flight does not postpone the grace period", Infinity, async ({ lease, pause, isRenewing }) => {
    const start = Date.now();
    while (!isRenewing()) await pause(0);
    await pause(start + TTL - 4_000 - Date.now());
    assert.ok(lease.signal.aborted);
    lease.check();
  });
}
