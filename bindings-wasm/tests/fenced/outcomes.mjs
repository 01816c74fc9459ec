// The rows of the table that compare what the caller was told with what the database holds.
import assert from "node:assert/strict";

import { StoreError, memory, postgres } from "tenure";
import { lose } from "tenure/testing";

import { deferred, intercepted, quiet, until } from "../behaviour/helpers.mjs";
import { skipper } from "../skip-time.mjs";
import { AT_MOST, TTL, admin, counter, hasWaiter, isPending, managerOf, never, standIn } from "./database.mjs";

/**
 * What can go wrong around one call, what its caller must be told, and whether the database then has its write.
 *
 * `before` runs when the lease is granted, `inside` between the block's two statements, and `release` in place of the
 * store's release.
 */
const FAULTS = {
  "a loss before the block": { before: ({ store, name }) => lose(store, name), told: "LeaseLostError", total: 0 },
  "a loss inside the block": {
    inside({ store, name, lease }) {
      lose(store, name);
      assert.ok(lease.signal.aborted);
    },
    warning: /has committed, but .* has ended/,
    total: 1,
  },
  "a loss after the block": {
    release: async () => ({ kind: "gone" }),
    warning: /has committed, but .* no longer has it/,
    total: 1,
  },
  "a failed release": {
    release: () => Promise.reject(new StoreError({ kind: "unknown" }, "the connection was reset")),
    warning: /has committed, but the store has not confirmed the release/,
    total: 1,
  },
  "a connection that ends inside the block": {
    inside: ({ backend }) => admin(`SELECT pg_terminate_backend(${backend}, 60000)`),
    told: "another error",
    total: 0,
  },
  "a connection that is cut before the commit": { cut: "before", told: "CommitUnknownError", total: 0 },
  "a connection that is cut after the commit": { cut: "after", told: "CommitUnknownError", total: 1 },
  "a pooler's XX000 after the commit": { cut: "fatal", told: "CommitUnknownError", total: 1 },
};

/** Returns a function that calls `locks.fenced`. Its first call meets `fault`. */
function depositWith(fault, { client, db, name, increment }, t) {
  const store = memory();
  let pending = fault;
  const ask = (call) => (call.request.kind === "release" && pending.release ? pending.release() : store.ask(call));
  const { locks, warnings } = managerOf(t, { ...store, ask });

  const deposit = () => {
    const call = locks.fenced(name, db, async (transaction, lease) => {
      const [{ backend }] = await client.sql(transaction, "SELECT pg_backend_pid() AS backend");
      await pending.inside?.({ store, name, lease, backend });
      await increment(transaction);
      standIn.fault = pending.cut;
    });
    // The memory store grants without I/O, and the block needs several round trips.
    if (pending.before) setImmediate(pending.before, { store, name });
    return call.finally(() => (pending = {}));
  };
  return { deposit, warnings };
}

function kindOf(error) {
  return ["LeaseLostError", "CommitUnknownError"].includes(error.name) ? error.name : "another error";
}

const faultRows = Object.entries(FAULTS).map(([title, fault]) => [
  `after ${title}, the caller is told what the database holds, and a retry does not pay twice`,
  async (scene, t) => {
    const { deposit, warnings } = depositWith(fault, scene, t);
    const told = await deposit().catch(kindOf);
    assert.deepEqual([told, await scene.total()], [fault.told, fault.total]);
    assert.match(warnings.join("\n"), fault.warning ?? /^$/);

    // This is the guide's rule for a retry.
    const isPaid = told === undefined || (told === "CommitUnknownError" && (await scene.total()) > 0);
    if (!isPaid) await deposit();
    assert.equal(await scene.total(), 1);
  },
]);

/** These run behind `standIn`. */
export const OUTCOMES = {
  ...Object.fromEntries(faultRows),

  async "a loss while another holder blocks the fence does not run the block"(scene, t) {
    const { locks, store } = managerOf(t);
    await scene.paused(await scene.holder(1), {}, async () => {
      const call = locks.fenced(scene.name, scene.db, never);
      await until(hasWaiter);
      lose(store, scene.name);
      await assert.rejects(call, { name: "LeaseLostError", committed: 0, commitUnknown: false });
    });
    assert.equal(await scene.total(), 1);
  },

  async "at atMost the outcome is unknown, and the block's later statements stay fenced"(scene, t) {
    const { db, name, increment, total } = scene;
    const [{ locks, warnings }, skip, resumed] = [managerOf(t), skipper(t), deferred()];
    const written = deferred();

    const call = locks.fenced(name, db, { atMost: AT_MOST }, async (transaction, lease) => {
      await increment(transaction);
      skip(AT_MOST);
      assert.ok(lease.signal.aborted);
      await resumed.promise;
      await increment(transaction);
      written.resolve(await total());
    });
    await assert.rejects(call, { name: "CommitUnknownError", message: /atMost/ });

    resumed.resolve();
    assert.equal(await written.promise, 0);
    await until(() => warnings.length > 0);
    assert.match(warnings[0], /outlasted atMost has committed/);
    assert.equal(await total(), 2);
  },

  async "request waits for its open transaction, and counts the commits"({ db, name, increment, total }, t) {
    const { locks, store } = managerOf(t);
    const request = locks.request(name, async (lease) => {
      await lease.fenced(db, increment);
      await lease.fenced(db, async (transaction) => {
        lose(store, name);
        assert.ok(lease.signal.aborted && (await isPending(request)));
        await increment(transaction);
      });
    });

    const message = /; 2 fenced transactions committed$/;
    await assert.rejects(request, { name: "LeaseLostError", committed: 2, commitUnknown: false, message });
    assert.equal(await total(), 2);
  },

  async "request reports a commit whose outcome is unknown"({ db, name, increment, total }, t) {
    const { locks, store } = managerOf(t);
    const request = locks.request(name, async (lease) => {
      await lease.fenced(db, increment);
      await lease.fenced(db, async (transaction) => {
        lose(store, name);
        await increment(transaction);
        standIn.fault = "after";
      });
    });

    const message = /; 1 fenced transaction committed, and the outcome of another is unknown$/;
    await assert.rejects(request, { name: "LeaseLostError", committed: 1, commitUnknown: true, message });
    assert.equal(await total(), 2);
  },
};

/** Needs a pool of one connection. */
export async function lostBeforeConnection({ client, db, name }, t) {
  const { locks, store } = managerOf(t);
  const block = t.mock.fn();

  await client.inTransaction(async () => {
    const call = locks.fenced(name, db, block);
    await until(async () => (await locks.query()).held.length > 0 && isPending(call));
    lose(store, name);
    await assert.rejects(call, { name: "LeaseLostError", committed: 0, commitUnknown: false });
  });

  // This gets the connection after the call has had it.
  await client.inTransaction(async () => {});
  const fences = await admin(`SELECT count(*)::int FROM tenure_v1_fence WHERE name = '${name}'`);
  assert.deepEqual([block.mock.callCount(), fences], [0, 0]);
}

/** Needs a pool of four connections, which the locks share if they can. */
export async function sixteenLongBlocks({ client, db }, t) {
  const counters = await Promise.all(Array.from({ length: 16 }, () => counter(t)));
  const skip = skipper(t);

  // No block takes a connection before all locks are granted. The grants arrive together, because one that arrived
  // after the skip would be requested again, and its new lease would never be lost.
  const granted = new Set();
  const lastGrant = deferred();
  const allGranted = async (request, send, lock) => {
    const reply = await send();
    granted.add(lock);
    if (granted.size === counters.length) lastGrant.resolve();
    await lastGrant.promise;
    return reply;
  };
  const store = client.lockClient ? postgres(client.lockClient, quiet) : memory();
  const { locks } = managerOf(t, intercepted(store, allGranted));

  const started = new Set();
  const calls = counters.map(({ name }) =>
    locks.fenced(name, db, async (transaction, lease) => {
      if (started.add(name).size === 4) skip(TTL);
      await assert.rejects(lease.lost());
      await client.sql(transaction, `UPDATE counters SET total = total + 1 WHERE name = '${name}'`);
    }),
  );

  const told = await Promise.all(calls.map((call) => call.catch(kindOf)));
  for (const [index, { name, total }] of counters.entries()) {
    assert.deepEqual([told[index], await total()], started.has(name) ? [undefined, 1] : ["LeaseLostError", 0]);
  }
  assert.equal(started.size, 4);
}
