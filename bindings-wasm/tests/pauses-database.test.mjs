// `explorePauses` on PostgreSQL: with the option `database`, and with a test's own hooks.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { Kysely, PostgresDialect, sql as kyselySql } from "kysely";
import pg from "pg";
import { LockManager, StaleTokenError, fenced, postgres } from "tenure";
import { checkpoint, explorePauses } from "tenure/testing";
import { lockTransaction } from "tenure/transaction";

import { blocksOf, evaluate } from "./fenced/guide.mjs";
import { startPostgres } from "./servers.mjs";

const limit = { timeout: 300_000 };

const NAME = "account:7";
const ADD = "UPDATE accounts SET balance = balance + 10";
const OWN_SQL = /tenure_|WITH given|txid_current|SET TRANSACTION|BEGIN|COMMIT|ROLLBACK/;

/** The schedule in which the work is paused after its block's statement, and the rival is not paused. */
const IN_BLOCK = "6.9.aware";
const ONE_BLOCKED = { schedules: 1, blocked: 1 };

let url, admin;

before(async () => {
  ({ url } = await startPostgres());
  admin = new pg.Client(url).on("error", () => {});
  await admin.connect();
  await postgres(admin).init();
  await admin.query("CREATE TABLE accounts AS SELECT 7 AS id, 0 AS balance");
});

after(() => admin.end());

const read = async (db) => (await db.query("SELECT balance FROM accounts")).rows[0].balance;
const write = (db, balance) => db.query("UPDATE accounts SET balance = $1", [balance]);
const add = (db) => db.query(ADD);

const deposit = (locks, pool) => locks.fenced(NAME, pool, add);
const readsEarly = (locks, pool) =>
  locks.request(NAME, async (lease) => {
    const balance = await read(pool);
    await lease.fenced(pool, (client) => write(client, balance + 10));
  });

function poolOf(t, options) {
  const pool = new pg.Pool({ connectionString: url, ...options });
  t.after(() => pool.end());
  return pool;
}

function explore(pool, work, options) {
  return explorePauses({
    setup: () => write(pool, 0),
    work: (store) => work(new LockManager(store), pool),
    async check(paused, rival) {
      const balance = await read(pool);
      assert.equal(balance, 10 * (paused.ok + rival.ok), `the balance is ${balance}`);
    },
    database: pool,
    ...options,
  });
}

const failureOf = (exploration) => exploration.then(assert.fail, (error) => error);

/** Returns the timeline of one schedule. The first check is that of the run without a pause. */
async function timeline(pool, work, replay, options) {
  const verdicts = [true, false];
  const { message } = await failureOf(explore(pool, work, { check: () => verdicts.shift(), replay, ...options }));
  assert.match(message, /it returned false/);
  return message;
}

function stepsOf(side, message) {
  return Array.from(message.matchAll(new RegExp(`^  (?:tokens? [\\d, ]+)? +${side} (.*)`, "gm")), ([, step]) => step);
}

test("the guide's test passes its deposit in silence, and removes its hooks", limit, async (t) => {
  const warn = t.mock.method(console, "warn");
  const pool = poolOf(t);
  const code = blocksOf("guide/pauses", "JavaScript")[0].replaceAll(/^import .*/gm, "");
  const { deposit: fromGuide } = evaluate(blocksOf("guide/fencing", "JavaScript")[0], ["deposit"]);

  let run;
  evaluate(code, [], { assert, LockManager, explorePauses, pool, deposit: fromGuide, test: (_, body) => (run = body) });
  await run();

  const client = await pool.connect();
  client.release();
  assert.ok(!Object.hasOwn(pool, "query") && !Object.hasOwn(client, "query"));
  assert.equal(pool.listenerCount("acquire"), 0);
  assert.equal(warn.mock.callCount(), 0);
});

test("an early read is found and replayed", limit, async (t) => {
  const pool = poolOf(t);
  const { message, replay } = await failureOf(explore(pool, readsEarly));

  assert.match(message, /the balance is 10/);
  assert.doesNotMatch(message, OWN_SQL);
  await assert.rejects(explore(pool, readsEarly, { replay }), { message });
});

test("a retry around the longer form pays twice", limit, async (t) => {
  const once = (locks, pool) => locks.request(NAME, (lease) => lease.fenced(pool, add));
  const retries = (locks, pool) => once(locks, pool).catch(() => once(locks, pool));
  await assert.rejects(explore(poolOf(t), retries), { message: /the balance is 30/, replay: /\.aware$/ });
});

test("Tenure's statements are steps", limit, async (t) => {
  const message = await timeline(poolOf(t), deposit, "3.9.unaware");

  assert.deepEqual(stepsOf("A", message).slice(1, 5), [
    "installs token 1",
    "is paused at point 3: after it installs token 1",
    "resumes, unaware of its loss",
    "is rejected",
  ]);
  assert.deepEqual(stepsOf("B", message).slice(1, 6), [
    "installs token 2",
    "is admitted",
    `passes point 5: before ${ADD}`,
    `passes point 6: after ${ADD}`,
    "commits",
  ]);
});

test("there is a point just after each commit", limit, async (t) => {
  const pool = poolOf(t);
  const commitsItself = (locks) =>
    locks.request(NAME, async () => {
      const client = await pool.connect();
      for (const statement of ["BEGIN", ADD, "COMMIT"]) await client.query(statement);
      client.release();
    });

  assert.match(await timeline(pool, deposit, "8.1.unaware"), /A commits\n.*A is paused at point 8: after it commits/);
  assert.match(await timeline(pool, commitsItself, "6.1.unaware"), /A commits\n.*point 6: after it commits/);
});

test("a small pool does not hang it", limit, async (t) => {
  for (const max of [1, 2]) {
    const pool = poolOf(t, { max });
    assert.deepEqual(await explore(pool, deposit, { replay: IN_BLOCK }), ONE_BLOCKED);
    await assert.rejects(explore(pool, readsEarly), /the balance is 10/);
  }
});

test("Drizzle and Kysely get the points of their pool", limit, async (t) => {
  const pool = poolOf(t);
  const kysely = new Kysely({ dialect: new PostgresDialect({ pool }) });

  for (const work of [
    (locks) => locks.fenced(NAME, drizzle(pool), (tx) => tx.execute(sql.raw(ADD))),
    (locks) => locks.fenced(NAME, kysely, (tx) => kyselySql.raw(ADD).execute(tx)),
  ]) {
    const message = await timeline(pool, work, IN_BLOCK);
    assert.match(message, /A is paused at point 6: after UPDATE.*B is blocked by A/s);
    assert.doesNotMatch(message, /\b(begin|commit)$|tenure_/m);
  }
});

test("a received token waits in the process for the other side", limit, async (t) => {
  const work = (locks, pool) => locks.request("lock", ({ token }) => fenced(NAME, token, pool, add));
  const steps = stepsOf("B", await timeline(poolOf(t), work, "6.9.unaware"));
  assert.deepEqual(steps.slice(1, 4), ["is blocked by A", "installs token 2", "is admitted"]);
});

test("isBlocked and blockedAfter see what the database does not", limit, async (t) => {
  const pool = poolOf(t);
  let last = Promise.resolve();
  let inside = 0;
  const serially = (locks) =>
    locks.request(NAME, (lease) => {
      inside++;
      last = last.catch(() => {}).then(() => lease.fenced(pool, add).finally(() => inside--));
      return last;
    });

  const replay = "1.1.unaware";
  assert.deepEqual(await explore(pool, serially, { replay, isBlocked: () => inside > 1 }), ONE_BLOCKED);
  assert.deepEqual(await explore(pool, serially, { replay, blockedAfter: 100 }), ONE_BLOCKED);
  assert.deepEqual(await explore(pool, deposit, { replay: IN_BLOCK, isBlocked: () => false }), ONE_BLOCKED);
});

test("only the rows of the names in use are removed, in the pool's own schema", limit, async (t) => {
  await admin.query("CREATE SCHEMA other");
  const pool = poolOf(t, { onConnect: (client) => client.query("SET search_path = other, public") });
  await postgres(pool).init();

  const oddName = "é'; $1 \\ \n";
  const used = ["first", oddName, "exports~slot~0", "received", "rival's"];
  const others = ["other", "first2", "exports~slot~1"];
  for (const name of [...used, ...others]) await fenced(name, 900n, pool, () => {});

  const work = async (locks) => {
    await locks.fenced(["first", oddName], pool, add);
    await locks.fenced("exports", pool, { limit: 1 }, () => {});
    await fenced("received", 5n, pool, () => {});
  };
  const rival = (store) => new LockManager(store).fenced(["first", "rival's"], pool, add);
  assert.deepEqual(await explore(pool, work, { rival, replay: "7.20.unaware" }), ONE_BLOCKED);

  const left = [];
  for (const name of [...used, ...others]) {
    await fenced(name, 899n, pool, () => {}).catch((error) => error instanceof StaleTokenError && left.push(name));
  }
  assert.deepEqual(left, others);
});

test("the row of a lock that calls tenure_admit is removed once in each schedule", limit, async (t) => {
  const pool = poolOf(t);
  const admit = (db, token) => db.query("SELECT tenure_admit($1, $2)", [NAME, token]);
  await admit(pool, 900);

  const withoutHooks = (locks) =>
    locks.request(NAME, async ({ token }) => {
      await admit(admin, token);
      await checkpoint();
      await fenced(NAME, token, pool, () => {});
    });
  const kinds = [];
  await explore(pool, withoutHooks, { check: (paused) => void kinds.push(paused.kind), replay: "1.8.unaware" });
  assert.deepEqual(kinds, ["returned", "stale_token"]);

  const admitsApart = (locks) =>
    locks.request(NAME, async ({ token }) => {
      await admit(pool, token);
      await write(pool, (await read(pool)) + 10);
    });
  await assert.rejects(explore(pool, admitsApart, { replay: "4.7.unaware" }), /the balance is 10/);
});

test("a missing table is no error, and a row that cannot be removed is", limit, async (t) => {
  const work = (locks, pool) => locks.request(NAME, () => pool.query("SELECT 1"));
  const unchecked = { setup() {}, check() {} };

  const withoutTables = poolOf(t, { options: "-c search_path=pg_catalog" });
  assert.deepEqual(await explore(withoutTables, work, unchecked), { schedules: 12, blocked: 0 });

  const readOnly = poolOf(t, { options: "-c default_transaction_read_only=on" });
  await assert.rejects(explore(readOnly, work, unchecked), /read-only transaction/);
  await assert.rejects(explore(poolOf(t), deposit, { database: poolOf(t) }), /no statement through the given database/);
});

test("a test's own hooks keep their schedules and replays", limit, async (t) => {
  function addCheckpoints(client) {
    const query = client.query.bind(client);
    const queryWithCheckpoints = async (statement, ...rest) => {
      await checkpoint(`before ${statement}`);
      const result = await query(statement, ...rest);
      await checkpoint(`after ${statement}`);
      return result;
    };
    client.query = (...args) => (typeof args.at(-1) === "function" ? query(...args) : queryWithCheckpoints(...args));
  }

  const pool = poolOf(t).on("connect", addCheckpoints);
  addCheckpoints(pool);
  const waiters = "SELECT FROM pg_stat_activity WHERE cardinality(pg_blocking_pids(pid)) > 0";
  const options = {
    database: undefined,
    setup: () => admin.query("UPDATE accounts SET balance = 0; DELETE FROM tenure_v1_fence"),
    isBlocked: async () => (await admin.query(waiters)).rowCount > 0,
  };

  await assert.rejects(explore(pool, readsEarly, options), { message: /the balance is 10/, replay: "1.2.unaware" });
  await assert.rejects(explore(pool, deposit, { ...options, maxSchedules: 1 }), /The work has 20 points/);

  const message = await timeline(pool, deposit, "20.1.unaware", options);
  assert.match(message, /A installs token 1\n.*A commits\n.*A is paused at point 20: after the commit/s);
  assert.doesNotMatch(message, OWN_SQL);
});

test("no pause loses a deposit beside a transaction's lock", limit, async (t) => {
  const pool = poolOf(t);
  const readAndWrite = async (client) => write(client, (await read(client)) + 10);
  const withFence = (locks) => locks.fenced(NAME, pool, readAndWrite);
  const withLock = (key) => (store) =>
    new LockManager(store).request(NAME, async () => {
      const client = await pool.connect();
      try {
        await client.query("BEGIN");
        await lockTransaction(client, key);
        await readAndWrite(client);
        await client.query("COMMIT");
      } finally {
        client.release();
      }
    });

  assert.ok((await explore(pool, withFence, { rival: withLock(NAME) })).blocked > 0);
  await assert.rejects(explore(pool, withFence, { rival: withLock("another name") }), /the balance is 10/);
});
