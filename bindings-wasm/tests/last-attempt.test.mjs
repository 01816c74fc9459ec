// The record of a scheduled job's last attempt, on real servers, and the field `job` of its request's event.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { env, pid } from "node:process";
import { after, describe, test } from "node:test";
import { promisify } from "node:util";

import pg from "pg";
import connect from "postgres";
import { breakLock, identify, lastAttempt } from "tenure/admin";
import { memory } from "tenure/memory";
import { postgres } from "tenure/postgres";
import { LockManager, redis } from "tenure/redis";

import { quiet, until } from "./behaviour/helpers.mjs";

// Hooks run in order, and the clients must close before their servers.
after(() => Promise.all([pool.end(), sql.end()]));
const { startPostgres, startRedis } = await import("./servers.mjs");

const [database, server] = await Promise.all([startPostgres(), startRedis()]);
const pool = new pg.Pool({ connectionString: database.url });
const sql = connect(database.url, { max: 1, onnotice: assert.fail });
await postgres(pool).init();

const limit = { timeout: 120_000 };
const DAY = { period: { start: 86_400_000, end: 2 * 86_400_000 } };
const patient = { ttl: 600_000, ...quiet };
const fail = () => Promise.reject(new Error("no disk"));
const tenure = (...args) => promisify(execFile)(env.TENURE_PROGRAM, args);

/** Each store, and the address of the same locks for the command. */
const stores = {
  Redis: [redis(server.url, { prefix: "a:", ...quiet }), `${server.url}?prefix=a:`],
  pg: [postgres(pool, quiet), database.url],
  "postgres.js": [postgres(sql, quiet), database.url],
};

for (const [kind, [store, url]] of Object.entries(stores)) {
  describe(kind, () => {
    const locks = new LockManager(store, patient);
    const stateOf = async (name) => (await lastAttempt(store, name))?.state;

    test("it says who ran the job, when, and how it ended", limit, async () => {
      const name = randomUUID();
      const before = Date.now();
      assert.equal(await lastAttempt(store, name), undefined);

      const labelled = new LockManager(identify(store, { label: "bäckup &ended=1" }), patient);
      const token = await labelled.request(name, DAY, async (lease) => {
        await until(async () => (await stateOf(name)) === "running");
        return lease.token;
      });
      await locks.request(name, DAY, (lease) => assert.equal(lease, null));
      await locks.request(name, () => {});

      const { started, ended, ...rest } = await lastAttempt(store, name);
      assert.deepEqual(rest, { state: "succeeded", token, host: hostname(), pid, label: "bäckup &ended=1" });
      assert.ok(before <= started && started <= ended && ended <= Date.now());
    });

    test("a failure differs from a stop", limit, async () => {
      const name = randomUUID();
      await assert.rejects(locks.requestAll([name, "0"], DAY, fail), /no disk/);
      assert.deepEqual([await stateOf(name), await stateOf("0")], ["failed", undefined]);

      for (const work of [fail, () => {}]) {
        const shutdown = new AbortController();
        const stops = () => (shutdown.abort(), work());
        await locks.request(name, { ...DAY, signal: shutdown.signal }, stops).catch(() => {});
        assert.equal(await stateOf(name), "stopped");
      }

      await assert.rejects(locks.request(name, DAY, fail), /no disk/);
      assert.equal(await stateOf(name), "failed");
      await assert.rejects(locks.request(name, { ...DAY, atMost: 200 }, (lease) => lease.lost()));
      assert.equal(await stateOf(name), "stopped");
    });

    test("a job that is recorded before its run has an ending too", limit, async () => {
      const [good, bad] = [randomUUID(), randomUUID()];
      await locks.request(good, { atLeast: 60_000 }, () => {});
      await assert.rejects(locks.request(bad, { ...DAY, noRetry: true }, fail), /no disk/);
      assert.deepEqual([await stateOf(good), await stateOf(bad)], ["succeeded", "failed"]);
    });

    test("a lower token never replaces it", limit, async () => {
      const name = randomUUID();
      const old = await locks.acquire(name, DAY);
      await until(() => stateOf(name));
      await breakLock(store, name, old.token);
      assert.equal(await stateOf(name), "interrupted");

      await new LockManager(store, patient).request(name, DAY, () => {});
      await old.release();
      assert.equal(await stateOf(name), "succeeded");
    });

    test("a job that does not identify itself writes none", limit, async () => {
      const name = randomUUID();
      await locks.request(name, { ...DAY, identify: false }, () => {});
      assert.equal(await lastAttempt(store, name), undefined);
    });

    test("the command and the library read each other's", limit, async () => {
      const name = randomUUID();
      await assert.rejects(locks.request(name, DAY, fail), /no disk/);
      const shown = JSON.parse((await tenure("period", "show", "--json", "--store", url, name)).stdout).last_attempt;
      assert.deepEqual([shown.state, shown.host, shown.pid], ["failed", hostname(), pid]);

      await tenure("run", "--once-per", "1d", "--store", url, name, "true");
      assert.equal(await stateOf(name), "succeeded");
    });
  });
}

test("a locked or missing table costs only the record", limit, async () => {
  const store = postgres(pool, quiet);
  const run = (name) => new LockManager(store, patient).request(name, DAY, (lease) => Boolean(lease));
  const operator = await pool.connect();
  try {
    await operator.query("BEGIN; LOCK tenure_v1_holder");
    assert.equal(await run("locked"), true);
    await operator.query("ALTER TABLE tenure_v1_holder RENAME TO away; COMMIT");
    assert.deepEqual([await run("missing"), await lastAttempt(store, "missing")], [true, undefined]);
  } finally {
    await operator.query("ROLLBACK; ALTER TABLE IF EXISTS away RENAME TO tenure_v1_holder");
    operator.release();
  }
});

test("the event says how the job ended", limit, async () => {
  const events = [];
  const locks = new LockManager(memory(), { ...patient, onRequestEnd: (event) => events.push(event) });
  await assert.rejects(locks.request("job", DAY, fail), /no disk/);
  for (const options of [DAY, DAY, {}]) await locks.request("job", options, (_lease) => {});

  assert.deepEqual(
    events.map(({ outcome, job }) => [outcome, job]),
    ["failed", "done", "not_due", undefined].map((job) => ["released", job]),
  );
});
