// The cases of `lockTransaction` that every client runs.
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import pg from "pg";
import { lockTransaction } from "tenure/transaction";

import { until } from "./behaviour/helpers.mjs";
import { admin, counter, hasWaiter, pooledUrl, url } from "./fenced/database.mjs";
import { skipper } from "./skip-time.mjs";

export const limit = { timeout: 120_000 };
export const BUSY = { name: "LeaseDeniedError", reason: "busy" };

/** In ms. It also outlasts the minute in which a process's warnings are limited. */
export const PAST_WARNING = 61_000;

const UPDATES = 20;
const OWN_TIMEOUTS = "SELECT set_config('lock_timeout', '50ms', true), set_config('statement_timeout', '1s', true)";
const TIMEOUTS = "SELECT current_setting('lock_timeout') || ' ' || current_setting('statement_timeout') AS settings";

/** Resolves to a client of `pg` in a transaction, which ends with the test `t`. */
export async function begin(t, address = url) {
  const client = new pg.Client(address).on("error", () => {});
  await client.connect();
  t.after(() => client.end());
  await client.query("BEGIN");
  return client;
}

/** Resolves to a client whose transaction holds `key`. */
export async function holding(t, key) {
  const client = await begin(t);
  await lockTransaction(client, key);
  return client;
}

/**
 * `open(address, size)` returns a client's `db`, which is in no transaction; `sql(transaction, text)`; `close()`; and
 * `inTransaction(work)`, which passes `work` what `lockTransaction` takes and what `sql` takes.
 */
export function describeTransactionLock(kind, open) {
  async function connect(t, address = url, size = 2) {
    const client = await open(address, size);
    t.after(() => client.close());
    return client;
  }

  describe(`a transaction's lock on ${kind}`, () => {
    for (const [route, address] of Object.entries({ directly: url, "through PgBouncer": pooledUrl })) {
      test(`${UPDATES} concurrent updates are all kept, ${route}`, limit, async (t) => {
        const { sql, inTransaction } = await connect(t, address, 10);
        const { name, total } = await counter(t);

        const increment = async (lockable, transaction) => {
          await lockTransaction(lockable, name);
          const [row] = await sql(transaction, `SELECT total FROM counters, pg_sleep(0.01) WHERE name = '${name}'`);
          await sql(transaction, `UPDATE counters SET total = ${row.total + 1} WHERE name = '${name}'`);
        };
        await Promise.all(Array.from({ length: UPDATES }, () => inTransaction(increment)));
        assert.equal(await total(), UPDATES);
      });
    }

    test("a try, a timeout and an abort leave the transaction and its timeouts as they were", limit, async (t) => {
      const { sql, inTransaction } = await connect(t);
      const { name } = await counter(t);
      const holder = await holding(t, name);

      await inTransaction(async (lockable, transaction) => {
        await sql(transaction, OWN_TIMEOUTS);
        await assert.rejects(lockTransaction(lockable, name, { ifAvailable: true }), { ...BUSY, lock: name });

        const started = performance.now();
        await assert.rejects(lockTransaction(lockable, name, { timeout: 1_200 }), BUSY);
        assert.ok(performance.now() - started > 1_100, "it outlasts the session's own timeouts");

        const signal = AbortSignal.timeout(50);
        await assert.rejects(lockTransaction(lockable, name, { signal }), { name: "TimeoutError" });

        const commit = until(hasWaiter).then(() => holder.query("COMMIT"));
        await Promise.all([lockTransaction(lockable, name), commit]);
        assert.equal((await sql(transaction, TIMEOUTS))[0].settings, "50ms 1s");
      });
    });

    test("shared holders overlap, and exclude an exclusive one", limit, async (t) => {
      const { inTransaction } = await connect(t);
      const { name } = await counter(t);
      const other = await holding(t, name);
      const sharedTry = { mode: "shared", ifAvailable: true };

      await inTransaction(async (lockable) => {
        await assert.rejects(lockTransaction(lockable, name, sharedTry), BUSY);
        const commit = until(hasWaiter).then(() => other.query("COMMIT; BEGIN"));
        await Promise.all([lockTransaction(lockable, name, { mode: "shared" }), commit]);

        await assert.rejects(lockTransaction(other, name, { ifAvailable: true }), BUSY);
        await lockTransaction(other, name, sharedTry);
      });
    });

    test("a long wait names the backend, and goes on", limit, async (t) => {
      const { sql, inTransaction } = await connect(t);
      const { name } = await counter(t);
      const holder = await holding(t, name);
      const skip = skipper(t);
      const warnings = [];

      await inTransaction(async (lockable, transaction) => {
        await sql(transaction, OWN_TIMEOUTS);
        const locking = lockTransaction(lockable, name, { onWarning: (message) => warnings.push(message) });
        skip(PAST_WARNING);
        await Promise.all([locking, until(hasWaiter).then(() => holder.query("COMMIT"))]);
        assert.equal((await sql(transaction, TIMEOUTS))[0].settings, "50ms 1s");
      });
      assert.equal(warnings.length, 1);
      assert.match(warnings[0], new RegExp(`^still waiting for "${name}" .* is backend ${holder.processID}, client`));
    });

    test("concurrent calls on one transaction run in order", limit, async (t) => {
      const { sql, inTransaction } = await connect(t);
      const { name } = await counter(t);
      const keys = [name, `${name} 2`, `${name} free`];
      const holder = await holding(t, name);
      await lockTransaction(holder, keys[1]);

      await inTransaction(async (lockable, transaction) => {
        await sql(transaction, OWN_TIMEOUTS);
        const granted = [];
        const calls = keys.map((key) => lockTransaction(lockable, key).then(() => granted.push(key)));
        await Promise.all([...calls, until(hasWaiter).then(() => holder.query("COMMIT"))]);

        assert.deepEqual(granted, keys);
        assert.equal((await sql(transaction, TIMEOUTS))[0].settings, "50ms 1s");
      });
    });

    test("a pool is refused", limit, async (t) => {
      const { db } = await connect(t);
      await assert.rejects(lockTransaction(db, "pool"), { name: "TypeError", message: /would end at once/ });
    });

    test("a transaction that has committed is refused", limit, async (t) => {
      const { sql, inTransaction } = await connect(t);
      let refusal;
      await inTransaction(async (lockable, transaction) => {
        await lockTransaction(lockable, "committed");
        await sql(transaction, "COMMIT");
        refusal = await lockTransaction(lockable, "committed").catch((error) => error);
        await sql(transaction, "BEGIN");
      });
      assert.match(`${refusal}`, /^TypeError: .*no transaction is open/);
    });

    for (const level of ["REPEATABLE READ", "SERIALIZABLE"]) {
      test(`${level} is refused, also for a try`, limit, async (t) => {
        const { sql, inTransaction } = await connect(t);
        await inTransaction(async (lockable, transaction) => {
          await sql(transaction, `SET TRANSACTION ISOLATION LEVEL ${level}`);
          for (const options of [{}, { ifAvailable: true }]) {
            const refusal = { name: "TypeError", message: new RegExp(`at ${level}, .* use READ COMMITTED`) };
            await assert.rejects(lockTransaction(lockable, 7, options), refusal);
          }
          assert.equal(await admin("SELECT pg_try_advisory_xact_lock(7)"), true);
        });
      });
    }
  });
}
