// `lockTransaction` on each client, its keys and options, and other holders of its locks.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";
import { test } from "node:test";

import { drizzle as drizzleOnMysql } from "drizzle-orm/mysql-proxy";
import { drizzle as drizzleOnSqlite } from "drizzle-orm/sqlite-proxy";
import knex from "knex";
import { Kysely, MysqlDialect, SqliteDialect } from "kysely";
import postgresJs from "postgres";
import { LeaseDeniedError } from "tenure";
import { lockTransaction } from "tenure/transaction";

import { until } from "./behaviour/helpers.mjs";
import { CLIENTS } from "./fenced/clients.mjs";
import { admin, counter, hasWaiter, never, url } from "./fenced/database.mjs";
import { blocksOf, evaluate } from "./fenced/guide.mjs";
import { command, startPostgres } from "./servers.mjs";
import { BUSY, begin, describeTransactionLock, holding, limit } from "./transaction-lock-cases.mjs";

for (const [kind, open] of Object.entries(CLIENTS)) describeTransactionLock(kind, open);

describeTransactionLock("a function", (address, size) => {
  const client = CLIENTS.pg(address, size);
  return {
    ...client,
    db: (text) => client.db.query(text),
    inTransaction: (work) => client.inTransaction((one) => work((text) => client.sql(one, text), one)),
  };
});

test("it and `tenure run` on postgres+advisory:// exclude each other", limit, async (t) => {
  const store = url.replace("postgres:", "postgres+advisory:");
  assert.equal(await command("store", "init", store).status, 0);

  const client = await holding(t, "größe");
  assert.equal(await command("run", "--store", store, "--no-wait", "größe", "--", "true").status, 75);
  await client.query("COMMIT; BEGIN");

  const job = command("run", "--store", store, "größe", "--", "sh", "-c", "echo held; read line");
  t.after(() => job.child.kill());
  await once(job.child.stdout, "data");
  await assert.rejects(lockTransaction(client, "größe", { ifAvailable: true }), LeaseDeniedError);
  job.child.stdin.end("\n");
  await lockTransaction(client, "größe");
  assert.equal(await job.status, 0);
});

test("a shared holder and a fenced transaction exclude each other", limit, async (t) => {
  const { name, holder } = await counter(t);
  const lease = await holder(1);
  const { db, close } = CLIENTS.pg(url, 2);
  t.after(close);
  const reader = await begin(t);
  const share = () => lockTransaction(reader, name, { mode: "shared", ifAvailable: true });

  await lease.fenced(db, () => assert.rejects(share(), BUSY));
  await share();
  await assert.rejects(lease.fenced(db, { timeout: 200 }, never), { name: "FenceTimeoutError" });
});

test("a free lock changes no setting if the client tells that a transaction is open", limit, async (t) => {
  const client = await begin(t);
  await lockTransaction(client, "free");

  const { rows } = await client.query("SELECT current_setting('tenure.xact_tried', true) AS tried");
  assert.deepEqual(rows, [{ tried: null }]);
});

test("numbers are the server's own keys", limit, async (t) => {
  for (const key of [0, -7, 2n ** 63n - 1n, -(2n ** 63n), [-(2 ** 31), 2n ** 31n - 1n]]) {
    const holder = await begin(t);
    await holder.query(`SELECT pg_advisory_xact_lock(${key})`);

    const waiter = await begin(t);
    await Promise.all([lockTransaction(waiter, key), until(hasWaiter).then(() => holder.query("COMMIT"))]);
    assert.equal(await admin(`SELECT pg_try_advisory_xact_lock(${key})`), false);
    await waiter.query("COMMIT");
  }
});

test("an invalid key or option is refused before anything is sent", limit, async () => {
  for (const key of [2n ** 63n, -(2n ** 63n) - 1n, 10n ** 100n, 2 ** 53, [2 ** 31, 0], [0, -(2n ** 31n) - 1n], ""]) {
    await assert.rejects(lockTransaction(never, key), RangeError, `${key}`);
  }
  for (const key of [true, 1.5, NaN, Infinity, null, undefined, {}, [], [1], [1, 2, 3], ["1", 2], "\ud800"]) {
    await assert.rejects(lockTransaction(never, key), TypeError, `${key}`);
  }
  await assert.rejects(lockTransaction(never, [1, 2, 3]), /its length is 3/);

  for (const timeout of [-1, NaN, "1"]) await assert.rejects(lockTransaction(never, 7, { timeout }), RangeError);
  for (const options of [never, 10, { ttl: 1 }, { signal: 1 }, { ifAvailable: true, timeout: 1 }]) {
    await assert.rejects(lockTransaction(never, 7, options), TypeError);
  }
  for (const option of ["mode", "onRequestEnd", "onWarning"]) {
    await assert.rejects(lockTransaction(never, 7, { [option]: "read" }), new RegExp(`TypeError: ${option} must be`));
  }
  await assert.rejects(lockTransaction(never, 7, { signal: AbortSignal.abort() }), { name: "AbortError" });
});

test("a timeout of zero tries once, and an infinite one waits", limit, async (t) => {
  const holder = await holding(t, "limits");
  const waiter = await begin(t);
  await assert.rejects(lockTransaction(waiter, "limits", { timeout: 0 }), BUSY);

  const commit = until(hasWaiter).then(() => holder.query("COMMIT"));
  await Promise.all([lockTransaction(waiter, "limits", { timeout: Infinity }), commit]);
});

test("a call behind a waiting one can give up", limit, async (t) => {
  const holder = await holding(t, "ahead");
  const client = await begin(t);
  await Promise.all([1, 2, 3].map((key) => lockTransaction(client, [key, 0], { ifAvailable: true })));

  const first = lockTransaction(client, "ahead");
  const behind = (options) => lockTransaction(client, "behind", options);
  const refusals = [
    assert.rejects(behind({ ifAvailable: true }), BUSY),
    assert.rejects(behind({ timeout: 50 }), BUSY),
    assert.rejects(behind({ signal: AbortSignal.timeout(50) }), { name: "TimeoutError" }),
  ];
  const last = behind();

  await Promise.all(refusals);
  await holder.query("COMMIT");
  await Promise.all([first, last]);
});

test("another database is refused by name", limit, async () => {
  for (const [name, db] of [
    ["mysql", drizzleOnMysql(never)],
    ["sqlite", drizzleOnSqlite(never)],
    ["mysql", knex({ client: "mysql2" })],
    ["sqlite", knex({ client: "better-sqlite3", useNullAsDefault: true })],
    ["mysql", new Kysely({ dialect: new MysqlDialect({ pool: never }) })],
    ["sqlite", new Kysely({ dialect: new SqliteDialect({ database: never }) })],
    ["mysql", { beginTransaction: never, query: never }],
    ["mysql", { getConnection: never, query: never }],
  ]) {
    const message = new RegExp(`needs PostgreSQL, not ${name}$`);
    await assert.rejects(lockTransaction(db, 7), { name: "TypeError", message });
  }
});

test("an unknown client, and a function that returns no rows, are refused", limit, async (t) => {
  for (const db of [undefined, null, {}, url]) await assert.rejects(lockTransaction(db, 7), /takes a client of pg/);

  const client = await begin(t);
  const withoutRows = async (text) => void (await client.query(text));
  await assert.rejects(lockTransaction(withoutRows, "no rows"), /did not return the row/);
});

test("YugabyteDB is refused", limit, async (t) => {
  const client = await begin(t);
  await client.query(`
    CREATE SCHEMA yugabyte;
    CREATE FUNCTION yugabyte.version() RETURNS text LANGUAGE sql AS $$ SELECT 'PostgreSQL 15.12-YB-2025.1.0.0-b0' $$;
    SET LOCAL search_path = yugabyte, pg_catalog`);
  const refusal = { name: "StoreError", kind: "unsafe_settings", message: /the server is YugabyteDB/ };
  await assert.rejects(lockTransaction(client, 7), refusal);
});

test("a standby is refused", limit, async (t) => {
  const standby = await startPostgres([], new URL(url).port);
  const refusal = { name: "StoreError", kind: "unsafe_settings", message: /the server is a standby/ };
  await assert.rejects(lockTransaction(await begin(t, standby.url), 7), refusal);
});

for (const [kind, options] of Object.entries({ without: {}, with: { signal: new AbortController().signal } })) {
  test(`a deadlock ${kind} a signal gives one side the client's own error`, limit, async (t) => {
    const first = await holding(t, `first ${kind}`);
    const second = await holding(t, `second ${kind}`);
    for (const client of [first, second]) await client.query("SET LOCAL statement_timeout = '900ms'");

    const results = await Promise.allSettled([
      lockTransaction(first, `second ${kind}`, options),
      lockTransaction(second, `first ${kind}`, options),
    ]);
    assert.deepEqual(results.map(({ reason }) => reason?.code).toSorted(), ["40P01", undefined]);
  });
}

test("the CommonJS build takes the same lock", limit, async (t) => {
  await holding(t, "required");
  const required = createRequire(import.meta.url)("tenure/transaction");
  await assert.rejects(required.lockTransaction(await begin(t), "required", { ifAvailable: true }), LeaseDeniedError);
});

test("the guide's example keeps every deposit", limit, async (t) => {
  await admin("CREATE TABLE accounts AS SELECT 7 AS id, 0 AS balance");
  const sql = postgresJs(url);
  t.after(() => sql.end());

  const [example] = blocksOf("guide/transaction-lock", "JavaScript");
  const { deposit } = evaluate(example.replace(/^import .*/, ""), ["deposit"], { lockTransaction });
  await Promise.all([1, 2, 3, 4].map((amount) => deposit(sql, amount)));
  assert.equal(await admin("SELECT balance FROM accounts"), 10);
});
