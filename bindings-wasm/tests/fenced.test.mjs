// `lease.fenced`: the table of cases on each client, and what is particular to one client or kind of lease.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { execPath } from "node:process";
import { test } from "node:test";
import { promisify } from "node:util";

import { drizzle } from "drizzle-orm/node-postgres";
import { drizzle as drizzleOnMysql } from "drizzle-orm/mysql-proxy";
import { drizzle as drizzleOnSqlite } from "drizzle-orm/sqlite-proxy";
import knex from "knex";
import { Kysely, MysqlDialect, SqliteDialect } from "kysely";
import pg from "pg";
import { LockManager, memory, postgres } from "tenure";
import { Election } from "tenure/election";

import { quiet } from "./behaviour/helpers.mjs";
import { bundle, isolated, examples } from "./downloads.mjs";
import { describeFenced } from "./fenced/cases.mjs";
import { CLIENTS, openClient, poolOf } from "./fenced/clients.mjs";
import { admin, counter, never, otherUrl, url } from "./fenced/database.mjs";
import { blocksOf, evaluate } from "./fenced/guide.mjs";

const limit = { timeout: 120_000 };
const installed = (name, address) => admin(`SELECT token FROM tenure_v1_fence WHERE name = '${name}'`, address);
const granted = (name) => admin(`SELECT token FROM tenure_v1_lease WHERE name = '${name}'`);

const open = (t, kind = "pg", address = url) => openClient(t, kind, address).db;

async function connect(t) {
  const client = new pg.Client(url);
  await client.connect();
  t.after(() => client.end());
  return client;
}

/** Returns the two functions for a single client, with these statements around the work. */
const functionsOf = (client, begin, end, undo = "ROLLBACK") => ({
  async runTransaction(work) {
    await client.query(begin);
    await work(client).catch((error) => client.query(undo).then(() => Promise.reject(error)));
    await client.query(end);
  },
  runQuery: (transaction, text, values) => transaction.query(text, values),
});

for (const [title, connectTo] of Object.entries(CLIENTS)) describeFenced(title, connectTo);

test("each kind of lease chooses its fences", limit, async (t) => {
  const pool = open(t);
  const store = postgres(pool, quiet);
  const locks = new LockManager(store);
  t.after(() => store.close());

  for (const slotsOnly of [false, true]) {
    await locks.request(`permit ${slotsOnly}`, { limit: 2, slotsOnly }, async (permit) => {
      const token = await permit.fenced(pool, () => installed(`permit ${slotsOnly}~slot~${permit.slot}`));
      assert.equal(token, `${permit.token}`);
    });
  }

  await locks.requestAll(["multi b", "multi a"], async (leases) => {
    const tokens = await leases.fenced(pool, () => Promise.all([installed("multi a"), installed("multi b")]));
    assert.deepEqual(tokens, [await granted("multi a"), await granted("multi b")]);
  });
  await new Election(store, "leader").campaign("me", (leader) => leader.fenced(pool, () => {}));
  await locks.request("job", { atLeast: 60_000 }, (turn) => turn.fenced(pool, () => {}));
  assert.deepEqual(
    [await installed("leader"), await installed("job")],
    [await granted("leader"), await granted("job")],
  );

  const refusesReader = (lease) => assert.rejects(lease.fenced(pool, never), { name: "TypeError", message: /reader/ });
  await locks.request("read", { mode: "shared" }, refusesReader);
  await locks.requestAll(["write", { name: "read", mode: "shared" }], refusesReader);
});

test("a multi-lock's fences are locked in the order of their bytes, and names are data", limit, async (t) => {
  const [client, sent] = [await connect(t), []];
  const functions = functionsOf(client, "BEGIN", "COMMIT");
  const recording = { ...functions, runQuery: (...query) => (sent.push(query[2][3]), functions.runQuery(...query)) };
  const names = ["'; -- ? $1", "\uffff", "😀"];

  await new LockManager(memory()).requestAll(names.toReversed(), (leases) => leases.fenced(recording, () => {}));
  const locked = sent.filter(Boolean).map((hex) => Buffer.from(hex, "hex").toString());
  assert.deepEqual(locked, [...names, ...names]);
});

test("a wait ends after two TTLs", limit, async (t) => {
  const [pool, { holder }] = [open(t), await counter(t)];
  const [old, next] = [await holder(1), await holder(2, 3_000)];
  const began = performance.now();
  await old.fenced(pool, () => assert.rejects(next.fenced(pool, never), { name: "FenceTimeoutError" }));
  assert.ok(performance.now() - began >= 6_000);
});

test("a nested call on another client is refused only if that has the same database", limit, async (t) => {
  const { name, holder } = await counter(t);
  const lease = await holder(2);
  await lease.fenced(open(t), async () => {
    await assert.rejects(lease.fenced(open(t, "Knex"), never), { name: "TypeError", message: /cannot be nested/ });
    assert.equal(await lease.fenced(open(t, "Knex", otherUrl), () => installed(name, otherUrl)), "2");
  });
});

test("a single client serves one lease's calls in turn, and refuses another lease meanwhile", limit, async (t) => {
  const client = await connect(t);
  for (const db of [client, drizzle(client)]) {
    const [one, other] = [await (await counter(t)).holder(1), await (await counter(t)).holder(1)];
    const calls = [1, 2, 3].map((number) => one.fenced(db, () => number));
    await assert.rejects(other.fenced(db, never), /already open/);
    assert.deepEqual(await Promise.all(calls), [1, 2, 3]);

    await client.query("BEGIN");
    await assert.rejects(one.fenced(db, never), /already open/);
    await client.query("ROLLBACK");
  }
});

test("two functions that give no transaction of its own are refused", limit, async (t) => {
  const client = await connect(t);
  const lease = await (await counter(t)).holder(2);
  const refused = (functions, message) =>
    assert.rejects(lease.fenced(functions, never), { name: "TypeError", message });

  await refused(functionsOf(client, "BEGIN", "ROLLBACK"), /check that the client commits/);
  await refused(functionsOf(client, "SELECT", "SELECT"), /autocommit/);
  await refused({ runTransaction: async () => {}, runQuery: never }, /exactly once/);

  await client.query("BEGIN");
  await refused(functionsOf(client, "SAVEPOINT own", "RELEASE own"), /already open/);
  await client.query("BEGIN; INSERT INTO counters VALUES ('written before', 0)");
  await refused(functionsOf(client, "BEGIN", "COMMIT"), /already open/);
});

test("a client that repeats its work does not repeat the block", limit, async (t) => {
  const functions = functionsOf(await connect(t), "BEGIN", "COMMIT");
  const retrying = {
    ...functions,
    runTransaction: (work) => functions.runTransaction(work).catch(() => functions.runTransaction(work)),
  };
  const block = t.mock.fn(() => Promise.reject(new Error("the block's own")));

  await assert.rejects((await (await counter(t)).holder(1)).fenced(retrying, block), /the block's own/);
  assert.equal(block.mock.callCount(), 1);
});

test("a client's own rollback in the block is no success", limit, async (t) => {
  const lease = await (await counter(t)).holder(1);
  for (const kind of ["Knex", "postgres.js", "Drizzle"]) {
    const call = lease.fenced(open(t, kind), async (transaction) => void (await transaction.rollback()));
    await assert.rejects(call, kind === "Knex" ? /lock ".*the block rolled it back, or/ : Error, kind);
  }
});

test("a block cannot release the client of a pool", limit, async (t) => {
  const [pool, lease] = [open(t), await (await counter(t)).holder(1)];
  await assert.rejects(
    lease.fenced(pool, (client) => client.release()),
    /do not release it/,
  );
  assert.equal(pool.idleCount, pool.totalCount);
});

test("the queries that a block of postgres.js returns in an array are sent", limit, async (t) => {
  const { name, holder, total } = await counter(t);
  const lease = await holder(1);
  await lease.fenced(open(t, "postgres.js"), (sql) => [sql`UPDATE counters SET total = 5 WHERE name = ${name}`]);
  assert.equal(await total(), 5);
});

test("bad arguments name their cause", limit, async (t) => {
  const [pool, lease] = [open(t), await (await counter(t)).holder(1)];
  for (const [args, message] of [
    [[url, never], /takes a Pool/],
    [[pool, never, { timeout: 1 }], /fenced\(database, options, block\)/],
    [[pool, { isolationLevel: "serializable" }, never], /no option "isolationLevel"/],
    [[pool, { transaction: "; DROP TABLE counters" }, never], /text such as/],
    [[open(t, "Kysely"), { transaction: { level: "serializable" } }, never], /no level/],
    [[pool, { timeout: -1 }, never], /timeout must be/],
    [[pool, { idleTimeout: 0 }, never], /idleTimeout must be/],
  ]) {
    await assert.rejects(lease.fenced(...args), message);
  }

  const bare = poolOf(`${url}?options=-c%20search_path%3Dnowhere`);
  t.after(() => bare.end());
  await assert.rejects(lease.fenced(bare, never), { kind: "not_initialised", code: "42P01", message: /store init/ });
});

test("a role without rights on the fence is told the GRANT", limit, async (t) => {
  const lease = await (await counter(t)).holder(1);
  // This built-in role has no rights on any table of Tenure.
  const denied = poolOf(`${url}?options=-c%20role%3Dpg_monitor`);
  t.after(() => denied.end());
  const message = /GRANT SELECT, INSERT, UPDATE ON tenure_v1_fence/;
  await assert.rejects(lease.fenced(denied, never), { kind: "permission", code: "42501", message });
});

test("a client of another database, or Neon's HTTP function, is told what to pass", limit, async (t) => {
  const lease = await (await counter(t)).holder(1);
  const refused = (db, message) => assert.rejects(lease.fenced(db, never), { name: "TypeError", message });

  for (const db of [
    drizzleOnMysql(never),
    drizzleOnSqlite(never),
    knex({ client: "mysql2" }),
    knex({ client: "better-sqlite3", useNullAsDefault: true }),
    new Kysely({ dialect: new MysqlDialect({ pool: never }) }),
    new Kysely({ dialect: new SqliteDialect({ database: never }) }),
  ]) {
    await refused(db, /PostgreSQL only, and this client is for another database/);
  }

  // These are the members of what `neon(url)` returns.
  const neon = Object.assign(() => never(), { query: never, unsafe: never, transaction: never });
  await refused(neon, /pass Neon's Pool/);
  await refused(Object.assign(drizzle(open(t)), { $client: neon }), /pass Neon's Pool/);
});

test("a bundle of another store has the call only with tenure/postgres", limit, async (t) => {
  const [pool, program] = [open(t), 'export { LockManager, memory } from "tenure/memory";'];
  const fencedIn = async (text) => {
    const { files } = await bundle(text, "page");
    const entry = await import(
      `data:text/javascript;base64,${Buffer.from(isolated(files[0].contents)).toString("base64")}`
    );
    const locks = new entry.LockManager(entry.memory());
    const ofLease = locks.request("bundled", (lease) => lease.fenced(pool, () => "committed"));
    const ofManager = locks.fenced("bundled", pool, () => "committed");
    return Promise.all([ofLease, ofManager].map((call) => call.catch(String)));
  };

  for (const told of await fencedIn(program)) assert.match(told, /TypeError.*import "tenure\/postgres"/);
  assert.deepEqual(await fencedIn(`import "tenure/postgres"; ${program}`), ["committed", "committed"]);
});

test("a wrapped client that answers an UPDATE with [rows, count] renews its leases", limit, async (t) => {
  const pool = open(t);
  const query = async (text, values) => {
    const { command, rows, rowCount } = await pool.query(text, values);
    return { rows: command === "UPDATE" ? [rows, rowCount] : rows };
  };
  const store = postgres({ query }, quiet);

  const replies = [];
  for (const kind of ["acquire", "renew", "release", "renew"]) {
    const request = { kind, nonce: 1n, term: 600_000_000, block: false };
    replies.push((await store.ask({ lock: "wrapped", signal: AbortSignal.timeout(60_000), request })).kind);
  }
  assert.deepEqual(replies, ["granted", "renewed", "released", "gone"]);
});

test("the guide's deposit is made for the holder, and refused for an older token", limit, async (t) => {
  await admin("CREATE TABLE accounts AS SELECT 7 AS id, 0 AS balance");
  const { deposit } = evaluate(blocksOf("guide/fencing", "JavaScript")[0], ["deposit"]);
  const [pool, locks] = [open(t), new LockManager(memory())];

  await Promise.all([deposit(locks, pool, 10), deposit(locks, pool, 20)]);
  await assert.rejects(deposit(new LockManager(memory()), pool, 40), { name: "StaleTokenError" });
  assert.equal(await admin("SELECT balance FROM accounts"), 30);
});

test("the examples of the README and of the store's page pay an order", limit, async () => {
  await admin("CREATE TABLE orders AS SELECT 7 AS id, false AS paid, false AS due");
  const [program] = blocksOf("stores/javascript", "A lock and a fenced transaction");
  const options = { cwd: import.meta.dirname, env: { DATABASE_URL: url } };
  await promisify(execFile)(execPath, ["--input-type=module", "--eval", program], options);
  assert.equal(await admin("SELECT paid FROM orders"), true);

  const [call, setUp] = examples("Fencing");
  const manager = `import { LockManager } from "tenure/redis"; const locks = new LockManager(postgres(pool));`;
  const readme = [setUp, manager, call, "await pool.end();"].join("\n");
  await promisify(execFile)(execPath, ["--input-type=module", "--eval", readme], options);
  assert.equal(await admin("SELECT paid FROM orders"), false);
});
