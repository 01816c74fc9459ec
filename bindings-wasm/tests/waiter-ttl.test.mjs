// What a waiter keeps in the store has a short TTL, so that it does not block others for long if it dies.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, StoreError, etcd, memory, redis } from "tenure";

import { intercepted, quiet, until } from "./behaviour/helpers.mjs";
import { startEtcd, startRedis } from "./servers.mjs";

const [{ host }, server] = await Promise.all([startEtcd(), startRedis()]);
const [ttl, short] = [3_600_000, 16_000];
const permit = { limit: 1, slotsOnly: true };

for (const [store, held, wanted, entries] of [
  [memory(), permit, permit, ["a~queue~1"]],
  [memory(), { mode: "shared" }, {}, ["a~turnstile"]],
  [etcd(`http://${host}`, quiet), permit, permit, ["a~queue~1", "a~slot~0"]],
]) {
  test(`a waiter has ${entries.join(" and ")} with a short TTL`, { timeout: 120_000 }, async () => {
    const ttls = new Map();
    const watched = intercepted(store, ({ term }, send, lock) => (term && ttls.set(lock, term / 1_000), send()));
    const holder = await new LockManager(store, { ttl }).acquire("a", held);
    const waiting = new LockManager(watched, { ttl }).acquire("a", wanted);
    await until(() => entries.every((name) => ttls.get(name) === short));
    await holder.release();
    const lease = await waiting;
    assert.equal(ttls.get(wanted.limit ? "a~slot~0" : "a"), ttl);
    await lease.release();
  });
}

test("the queue of whole permits gets a longer TTL if the shortest fails", { timeout: 120_000 }, async () => {
  const [store, other, ttls] = [redis(server.url, quiet), redis(server.url, quiet), new Set()];
  const slow = intercepted(store, ({ term }, send) => {
    if (term) ttls.add(term / 1_000);
    return term === 3e6 ? Promise.reject(new StoreError({ kind: "unknown" }, "timed out")) : send();
  });
  slow.sharing = { ...store.sharing, permits: { ...store.sharing.permits, beside: slow.ask } };
  const holder = await new LockManager(other, { ttl }).acquire("b", { limit: 1 });
  const waiting = new LockManager(slow, { ttl }).request("b", { limit: 1 }, () => {});
  await until(() => ttls.has(short));
  await Promise.all([holder.release(), waiting]);
  await Promise.all([store.close(), other.close()]);
  assert.deepEqual([...ttls], [3_000, short]);
});
