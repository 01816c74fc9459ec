// The core cases of tests/behaviour, for JavaScript's stores. They run in Node and inside workerd.
// Each gets `connect`, which returns a store of another client, and a lock name of its own.
import assert from "node:assert/strict";

import { LeaseLostError, LockManager, StoreError } from "tenure";
import { Election } from "tenure/election";

import { asksForLock, deferred, intercepted, sleep, until } from "./helpers.mjs";

/** Short enough to wait out, and long enough for a busy machine to renew. */
const TTL = 12_000;

const once = { ifAvailable: true };
const token = (lease) => lease.token;

/** Starts a request that waits, and resolves once the store has told it to. */
async function startWaiting(store, name, options = {}, onHint = undefined) {
  const refused = deferred();
  const around = async (_, send) => {
    const reply = await send();
    if (reply.kind === "busy" || reply.kind === "enqueued") refused.resolve();
    return reply;
  };
  const result = new LockManager(intercepted(store, around, onHint)).request(name, options, token);
  await Promise.race([refused.promise, result]);
  return { result };
}

/** The case that a store without wake-ups omits. */
export const WAKE_UP = "a release wakes a waiter";

/** The case that takes the most work, so that few stores should run it at once. */
export const BURST = "a burst of acquires is served, and costs no other lease";

export const cases = {
  async "a held lock is busy for others, and free after its release"(connect, name) {
    const [first, second] = [new LockManager(connect()), new LockManager(connect())];
    const lease = await first.acquire(name);
    const held = lease.token;
    assert.equal(await second.acquire(name, once), null);
    assert.equal(await first.acquire(name, once), null);
    assert.equal(await lease.release(), true);
    assert.ok((await second.request(name, token)) > held);
  },

  async [BURST](connect, name) {
    const locks = new LockManager(connect(), { onError() {} });
    const [kept, released] = [await locks.acquire(`${name}kept`), await locks.acquire(`${name}released`)];
    const releasedToken = released.token;

    const burst = Array.from({ length: 40 }, (_, number) => locks.request(`${name}${number}`, token));
    await Promise.all([released.release(), ...burst]);

    assert.ok((await locks.request(released.name, token)) > releasedToken);
    assert.equal(kept.signal.aborted, false);
    await kept.release();
  },

  async "contending clients hold the lock one at a time, with rising tokens"(connect, name) {
    const tokens = [];
    let inside = 0;
    const client = async () => {
      const locks = new LockManager(connect());
      for (let turn = 0; turn < 5; turn++) {
        await locks.request(name, async (lease) => {
          assert.equal(++inside, 1);
          tokens.push(lease.token);
          await sleep(1);
          inside--;
        });
      }
    };
    await Promise.all([client(), client(), client(), client()]);
    assert.equal(tokens.length, 20);
    for (let at = 1; at < tokens.length; at++) assert.ok(tokens[at - 1] < tokens[at], `${tokens}`);
  },

  async "names that differ are different locks"(connect, name) {
    const endings = ["", " ", "a", "A", "é", "e\u0301", "\0", "\r\n", "{a}", "}{", "'; --", "%s\\", "😀"];
    const names = [...endings.map((ending) => name + ending), name.padEnd(1_024, "x")];
    const [locks, other] = [new LockManager(connect()), new LockManager(connect())];
    const leases = await Promise.all(names.map((one) => locks.acquire(one, { signal: AbortSignal.timeout(20_000) })));
    for (const one of names) assert.equal(await other.acquire(one, once), null);
    for (const lease of leases) assert.equal(await lease.release(), true);
  },

  async "a lease is kept beyond its TTL"(connect, name) {
    // All cases share one event loop, so on a busy machine a renewal can take seconds.
    const ttl = 16_000;
    await new LockManager(connect(), { ttl }).request(name, async (lease) => {
      await sleep(1.2 * ttl);
      lease.check();
      assert.equal(await new LockManager(connect()).acquire(name, once), null);
    });
  },

  async "a holder that is cut off loses its lease before the next one gets it"(connect, name) {
    let cut = false;
    const unreachable = new StoreError({ kind: "notSent" }, "cut off");
    const store = intercepted(connect(), (_, send) => (cut ? Promise.reject(unreachable) : send()));
    const lease = await new LockManager(store, { ttl: TTL, onError() {} }).acquire(name);
    const held = lease.token;
    cut = true;
    await new LockManager(connect()).request(name, (next) => {
      assert.throws(() => lease.check(), LeaseLostError);
      assert.ok(next.token > held);
    });
  },

  async "a grant whose reply is lost does not block its own client"(connect, name) {
    let lost = 0;
    const store = connect();
    const forgetful = intercepted(store, async (request, send) => {
      const reply = await send();
      if (asksForLock(request) && lost++ < (store.quorum?.size ?? 1)) throw new Error("the reply was lost");
      return reply;
    });
    // An orphaned grant would outlast the signal.
    await new LockManager(forgetful, { ttl: 120_000, onError() {} }).request(
      name,
      { signal: AbortSignal.timeout(40_000) },
      token,
    );
    assert.ok(lost > 1);
  },

  async "a late renewal or release leaves the successor alone"(connect, name) {
    const store = connect();
    let nonce;
    const spy = intercepted(store, (request, send) => ((nonce = request.nonce), send()));
    await new LockManager(spy).request(name, token);
    const late = async (kind) => {
      const call = { lock: name, request: { kind, nonce, term: 60e6 }, signal: AbortSignal.timeout(30_000), hint() {} };
      return (await (store.quorum ? store.quorum.ask(0, call) : store.ask(call))).kind;
    };
    assert.equal(await late("release"), "gone");
    assert.equal(await late("renew"), "gone");
    await new LockManager(connect()).request(name, async () => {
      assert.deepEqual([await late("renew"), await late("release")], ["gone", "gone"]);
      assert.equal(await new LockManager(store).acquire(name, once), null);
    });
  },

  async "a waiter that gives up leaves nothing behind"(connect, name) {
    const locks = new LockManager(connect());
    const lease = await locks.acquire(name);
    const giveUp = new AbortController();
    const { result } = await startWaiting(connect(), name, { signal: giveUp.signal, ttl: 120_000 });
    giveUp.abort();
    await assert.rejects(result, { name: "AbortError" });
    await lease.release();
    await locks.request(name, { signal: AbortSignal.timeout(40_000) }, token);
  },

  async [WAKE_UP](connect, name) {
    const [locks, store] = [new LockManager(connect()), connect()];
    // A new subscription also gives a hint, so only rounds in a row show wake-ups.
    let inRow = 0;
    for (let round = 0; inRow < 4; round++) {
      assert.ok(round < 100, "no wake-ups");
      const lease = await locks.acquire(name);
      let hinted = false;
      const { result } = await startWaiting(store, name, {}, () => (hinted = true));
      await sleep(round + 10);
      hinted = false;
      await Promise.all([lease.release(), result]);
      inRow = hinted ? inRow + 1 : 0;
    }
  },

  async "observers see the leader, its values and its successor"(connect, name) {
    const observer = new Election(connect(), name);
    const sees = (value) => until(async () => (await observer.leader())?.value === value);
    await new LockManager(connect()).request(name, async () => assert.equal(await observer.leader(), null));
    const [first, second] = ['\ufeff1 "ü"\\\r\n\0', "2".padEnd(4_096)];
    let next;
    await new Election(connect(), name).campaign(first, async (leadership) => {
      await sees(first);
      assert.equal((await observer.leader()).token, leadership.token);
      next = new Election(connect(), name).campaign("", () => sees(""));
      leadership.proclaim(second);
      await sees(second);
    });
    await next;
    await sees(undefined);
  },
};
