// One table of cases for `fenced`, which runs on every client.
import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { describe, test } from "node:test";

import { LockManager, fenced, memory, postgres } from "tenure";
import { lockTransaction } from "tenure/transaction";

import { deferred, quiet, until } from "../behaviour/helpers.mjs";
import {
  counter,
  hasWaiter,
  inOpenTransaction,
  never,
  pooledUrl,
  standIn,
  url,
  withLockedFenceTable,
} from "./database.mjs";
import { OUTCOMES, lostBeforeConnection, sixteenLongBlocks } from "./outcomes.mjs";

const limit = { timeout: 120_000 };
const SHORT = 200;

/**
 * `open(address, size)` resolves to a client with a pool of that size:
 *
 * - `db` is what the application passes to `fenced`, and `lockClient` what it passes to `postgres`, if anything.
 * - `sql(transaction, text)` resolves to rows, and `savepoint(transaction, work)` runs `work` in a savepoint.
 * - `inTransaction(work)` passes `work` what stands for `db` inside a plain transaction, and that transaction.
 * - `within(transaction)` returns what stands for `db` inside it, unless that is the transaction itself.
 * - `isolation(level)` returns the option `transaction`, and `close()` ends the pool.
 */
export function describeFenced(title, open) {
  const each = (name, body, address = url, size = 3) =>
    test(name, limit, async (t) => {
      const client = await open(address, size);
      t.after(() => client.close());
      await body(new Scene(client, await counter(t)), t);
    });

  describe(title, () => {
    for (const [name, body] of Object.entries(CASES)) each(name, body);
    for (const [name, body] of Object.entries(OUTCOMES)) each(name, body, standIn.url);
    each("after a loss, a connection that arrives late does not run the block", lostBeforeConnection, url, 1);
    each("of sixteen blocks that outlast the TTL, those that start commit", sixteenLongBlocks, url, 4);
    each("a nested call on a pool of one connection fails", nestedOnFullPool, url, 1);
    each("behind PgBouncer, a successor waits for a holder that is paused inside", pausedInside, pooledUrl);
    each("it and a transaction's lock exclude each other", besideTransactionLock);
    each("behind PgBouncer, it and a transaction's lock exclude each other", besideTransactionLock, pooledUrl);
    each("behind PgBouncer, sixty calls leave the pool free", sixtyCalls, pooledUrl);
  });
}

/** One client and one counter. */
class Scene {
  constructor(client, { name, holder, total }) {
    Object.assign(this, { client, db: client.db, name, holder, total });
  }

  /** Reads and then writes, so that only the fence prevents a lost update. */
  increment = async (transaction) => {
    const where = `WHERE name = '${this.name}'`;
    const [{ total }] = await this.client.sql(transaction, `SELECT total FROM counters ${where}`);
    await this.client.sql(transaction, `UPDATE counters SET total = ${total + 1} ${where}`);
    return total + 1;
  };

  duplicate = (transaction) => this.client.sql(transaction, `INSERT INTO counters VALUES ('${this.name}', 0)`);

  /** Runs `meanwhile` while `lease` is paused in its block, after its write. Rejects if either fails. */
  async paused(lease, options, meanwhile) {
    const [written, resumed] = [deferred(), deferred()];
    const call = lease.fenced(this.db, options, async (transaction) => {
      await this.increment(transaction);
      written.resolve();
      await resumed.promise;
    });

    await Promise.race([written.promise, call]);
    try {
      await meanwhile();
    } finally {
      resumed.resolve();
    }
    await call;
  }
}

async function pausedInside(scene) {
  const { db, holder, increment, total } = scene;
  const [old, next] = [await holder(1), await holder(2)];
  let successor;

  await scene.paused(old, {}, async () => {
    const timedOut = { name: "FenceTimeoutError", message: /that of backend \d+, which is idle/ };
    await assert.rejects(next.fenced(db, { timeout: SHORT }, never), timedOut);
    successor = next.fenced(db, increment);
    await until(hasWaiter);
  });
  assert.deepEqual([await successor, await total()], [2, 2]);
}

async function besideTransactionLock(scene) {
  const { db, name, holder, increment } = scene;
  const lease = await holder(1);

  await inOpenTransaction(async (other) => {
    const tryToLock = () => lockTransaction(other, name, { ifAvailable: true });
    await scene.paused(lease, {}, () => assert.rejects(tryToLock(), { name: "LeaseDeniedError" }));

    await lockTransaction(other, name);
    const timedOut = { name: "FenceTimeoutError", message: new RegExp(`advisory lock.* backend ${other.processID} `) };
    await assert.rejects(lease.fenced(db, { timeout: SHORT }, never), timedOut);

    const waiting = lease.fenced(db, increment);
    await until(hasWaiter);
    await other.query(`UPDATE counters SET total = 10 WHERE name = '${name}'; COMMIT`);
    assert.equal(await waiting, 11);
  });
}

async function sixtyCalls(scene, t) {
  const { client, db, name, increment, total } = scene;
  const locks = new LockManager(client.lockClient ? postgres(client.lockClient, quiet) : memory(), { ttl: 600_000 });
  t.after(() => locks.close());

  await locks.request(name, async (lease) => {
    let calls;
    await scene.paused(lease, {}, async () => {
      calls = Array.from({ length: 60 }, () => lease.fenced(db, increment));
      // Both need a connection of the same pool, as a renewal does.
      await locks.request(`${name} too`, () => client.inTransaction(async () => {}));
    });

    const inOrder = Array.from({ length: 60 }, (_, index) => index + 2);
    assert.deepEqual(await Promise.all(calls), inOrder);
  });
  assert.equal(await total(), 61);
}

async function nestedOnFullPool({ db, holder }) {
  const lease = await holder(1);
  // An application may create its two functions again for each call.
  const inner = db.runTransaction ? { ...db } : db;
  await lease.fenced(db, () => assert.rejects(lease.fenced(inner, { timeout: SHORT }, never), /cannot be nested/));
}

const CASES = {
  async "a holder that is paused before or between its transactions is rejected"({ db, holder, increment, total }) {
    const [late, between, newest] = [await holder(1), await holder(2), await holder(3)];
    assert.equal(await between.fenced(db, increment), 1);
    assert.equal(await newest.fenced(db, increment), 2);

    for (const old of [late, between]) {
      const stale = { name: "StaleTokenError", offered: old.token, highest: 3n, message: /two lock stores.*went back/ };
      await assert.rejects(old.fenced(db, never), stale);
    }
    assert.equal(await total(), 2);
  },

  "a successor waits for a holder that is paused inside": pausedInside,

  async "a loss after the commit undoes nothing"({ db, holder, increment, total }) {
    const lease = await holder(1);
    await lease.fenced(db, increment);
    await lease.release();

    await assert.rejects(lease.fenced(db, never), { name: "LeaseLostError" });
    assert.equal(await total(), 1);
  },

  async "no update is lost at any isolation level, and a check that conflicts is repeated"(scene) {
    const { client, db, holder, increment, total } = scene;
    const levels = ["read committed", "repeatable read", "serializable"];
    const seen = [];

    for (const [index, level] of levels.entries()) {
      const options = { transaction: client.isolation(level) };
      const block = async (transaction) => {
        seen.push((await client.sql(transaction, "SELECT current_setting('transaction_isolation') AS level"))[0].level);
        await increment(transaction);
      };
      const [old, next] = [await holder(2 * index + 1), await holder(2 * index + 2)];

      // The first wait is that of the install, and the second that of the check.
      for (const ahead of [old, await holder(2 * index + 2)]) {
        let waiting;
        await scene.paused(ahead, options, async () => {
          waiting = next.fenced(db, options, block);
          await until(hasWaiter);
        });
        await waiting;
      }
    }

    const twiceEach = levels.flatMap((level) => [level, level]);
    assert.deepEqual([await total(), seen], [12, twiceEach]);
  },

  async "an open transaction is refused and kept"({ client, db, holder, increment, total }) {
    const lease = await holder(1);
    await lease.fenced(db, increment);

    await client.inTransaction(async (inner, transaction) => {
      await increment(transaction);
      await assert.rejects(lease.fenced(inner, never), { name: "TypeError", message: /already open/ });
    });
    assert.equal(await total(), 2);
  },

  async "a second lease in one transaction is told to use a multi-lock"({ client, db, holder }, t) {
    const other = await (await counter(t)).holder(1);
    const advice = (error) => error instanceof TypeError && /multi-lock/.test(error) && !/pool/.test(error);

    await (
      await holder(1)
    ).fenced(db, async (transaction) => {
      await assert.rejects(other.fenced(client.within?.(transaction) ?? transaction, never), advice);
    });
  },

  async "a received token is installed and checked"({ db, name, holder, increment, total }) {
    assert.equal(await fenced(name, 2n, db, increment), 1);
    await assert.rejects(fenced(name, 1n, db, never), { name: "StaleTokenError", offered: 1n, highest: 2n });
    await assert.rejects((await holder(1)).fenced(db, never), { name: "StaleTokenError" });
    assert.deepEqual([await fenced(name, 2n, db, increment), await total()], [2, 2]);
  },

  async "an exception rolls back, and the token stays installed"({ db, holder, increment, total }) {
    const own = new Error("the block's own");
    const failing = (await holder(2)).fenced(db, async (transaction) => {
      await increment(transaction);
      throw own;
    });

    await assert.rejects(failing, (error) => error === own);
    await assert.rejects((await holder(1)).fenced(db, never), { name: "StaleTokenError" });
    assert.equal(await total(), 0);
  },

  async "a swallowed error is no success, unless it was in a savepoint"(scene) {
    const { client, db, holder, increment, duplicate, total } = scene;
    const lease = await holder(1);
    const swallowing = (attempt) => async (transaction) => {
      await increment(transaction);
      await assert.rejects(attempt(transaction));
    };

    await assert.rejects(lease.fenced(db, swallowing(duplicate)), /was rolled back/);
    await lease.fenced(
      db,
      swallowing((transaction) => client.savepoint(transaction, duplicate)),
    );
    assert.equal(await total(), 1);
  },

  async "the call agrees with the data if a statement that was not awaited fails"(scene) {
    const { client, db, holder, increment, duplicate, total } = scene;
    let stray;
    const call = (await holder(1)).fenced(db, async (transaction) => {
      await increment(transaction);
      const failLater = async () => {
        await client.sql(transaction, "SELECT 1");
        await duplicate(transaction);
      };
      stray = failLater().catch(() => {});
    });

    const [{ status, reason }] = await Promise.allSettled([call]);
    await stray;
    assert.equal(await total(), status === "fulfilled" ? 1 : 0);
    assert.notEqual(reason?.name, "CommitUnknownError");
  },

  async "a block that ends its transaction is no success"({ client, db, holder, increment, total }) {
    const ending = (await holder(1)).fenced(db, async (transaction) => {
      await increment(transaction);
      await client.sql(transaction, "ROLLBACK");
    });

    await assert.rejects(ending, /ended/);
    assert.equal(await total(), 0);
  },

  "sixty calls run in order, and leave the lock's own pool free": sixtyCalls,

  async "a nested call is refused at once, or times out if its context is lost"({ db, holder, increment, total }) {
    const lease = await holder(1);
    const withoutContext = AsyncResource.bind(() => lease.fenced(db, { timeout: SHORT }, never));
    const ended = deferred();
    let later;

    await lease.fenced(db, async (transaction) => {
      await assert.rejects(lease.fenced(db, never), { name: "TypeError", message: /cannot be nested/ });
      await assert.rejects(withoutContext(), { name: "FenceTimeoutError", message: /earlier fenced transaction/ });
      later = ended.promise.then(() => lease.fenced(db, increment));
      await increment(transaction);
    });
    ended.resolve();
    assert.deepEqual([await later, await total()], [2, 2]);
  },

  async "a cancelled block rolls back, and ends the calls that wait"({ db, name, increment, total }) {
    const locks = new LockManager(memory());
    const lease = await locks.acquire(name);
    const cancelled = lease.fenced(db, async (transaction) => {
      await increment(transaction);
      await locks.close();
      lease.signal.throwIfAborted();
    });

    const calls = [cancelled, lease.fenced(db, never)];
    await Promise.all(calls.map((call) => assert.rejects(call, { name: "LeaseLostError" })));
    assert.equal(await total(), 0);
  },

  async "a wait for the locked table ends"({ db, holder, increment, total }) {
    const [installed, next] = [await holder(1), await holder(2)];
    await installed.fenced(db, increment);

    await withLockedFenceTable(async () => {
      const timedOut = { name: "FenceTimeoutError", message: /a lock on the table tenure_v1_fence.*backend \d+/ };
      for (const lease of [installed, next])
        await assert.rejects(lease.fenced(db, { timeout: SHORT }, never), timedOut);
    });
    assert.deepEqual([await next.fenced(db, increment), await total()], [2, 2]);
  },

  async "the block keeps the timeouts of its session"({ client, db, holder }) {
    const settings = "current_setting('lock_timeout') || current_setting('idle_in_transaction_session_timeout')";
    const read = (transaction) => client.sql(transaction, `SELECT ${settings} AS both`);
    assert.equal((await (await holder(1)).fenced(db, read))[0].both, "00");
  },

  async "an idle timeout lets the successor in, and the process survives it"(scene) {
    const { db, holder, increment, total } = scene;
    const [old, next] = [await holder(1), await holder(2)];
    await old.fenced(db, increment);

    const idle = scene.paused(old, { idleTimeout: 1_000 }, () => next.fenced(db, increment));
    await assert.rejects(idle, (error) => error.name !== "CommitUnknownError");
    assert.deepEqual([await next.fenced(db, increment), await total()], [3, 3]);
  },

  async "a failed commit says whether it may have taken effect"({ client, db, holder }) {
    const lease = await holder(1);
    const commitWith = (statement) =>
      lease.fenced(db, (transaction) => client.sql(transaction, `INSERT INTO at_commit VALUES ('${statement}')`));
    const raising = (state) => `DO $x$ BEGIN RAISE SQLSTATE ''${state}''; END $x$`;

    // The last three are a trigger's own.
    for (const refused of ["SELECT 1 / 0", ...["40001", "23505", "P0001", "AB123", "U0001"].map(raising)]) {
      await assert.rejects(commitWith(refused), (error) => error.name !== "CommitUnknownError", refused);
    }
    for (const state of ["53100", "53300", "58030", "XX000"]) {
      await assert.rejects(commitWith(raising(state)), { name: "CommitUnknownError" }, state);
    }
    const disconnect = "SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)";
    await assert.rejects(commitWith(disconnect), { name: "CommitUnknownError" });
  },
};
