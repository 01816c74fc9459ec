// `fenced` on `pg`, where `BEGIN` and the check take one round trip, and so does the install.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { promisify } from "node:util";

import pg from "pg";
import { LockManager, fenced, memory } from "tenure";

import { until } from "./behaviour/helpers.mjs";
import { poolOf } from "./fenced/clients.mjs";
import { admin, counter, hasWaiter, never, pooledUrl, standIn, url, withLockedFenceTable } from "./fenced/database.mjs";
import { startPgpool, startPostgres } from "./servers.mjs";

const limit = { timeout: 120_000 };
const SHORT = 200;

/** Like the versions of `pg` that do not keep the status of the transaction. */
class OlderClient extends pg.Client {
  getTransactionStatus = undefined;
}

const KINDS = {
  "a client": (settings) => new pg.Client(settings),
  "a client with pipeline: true": (settings) => new pg.Client({ ...settings, pipeline: true }),
  "a client with a query_timeout": (settings) => new pg.Client({ ...settings, query_timeout: 600_000 }),
  "an older client": (settings) => new OlderClient(settings),
};

const add = (name) => (client) => client.query("UPDATE counters SET total = total + 1 WHERE name = $1", [name]);
const installed = (name) => admin(`SELECT token FROM tenure_v1_fence WHERE name = '${name}'`);

/** Resolves to a connected client, and to the status in each reply and the notices that it gets from now on. */
async function connect(t, create = KINDS["a client"], settings = {}) {
  const client = create({ connectionString: url, ...settings }).on("error", () => {});
  await client.connect();
  t.after(() => client.end());

  const statuses = [];
  const notices = [];
  client.connection.prependListener("readyForQuery", ({ status }) => statuses.push(status));
  client.on("notice", ({ message }) => notices.push(message));
  return { client, statuses, notices };
}

for (const [kind, create] of Object.entries(KINDS)) {
  describe(kind, () => {
    test("takes four round trips, and commits the install in one more", limit, async (t) => {
      const { client, statuses, notices } = await connect(t, create);
      const { name, holder, total } = await counter(t);
      await (await holder(1)).fenced(client, () => {});
      const lease = await holder(2);

      statuses.length = 0;
      await lease.fenced(client, async () => {
        assert.equal(await installed(name), "2");
        await add(name)(client);
      });
      assert.equal(statuses.splice(0).join(""), "ITTTI");

      await lease.fenced(client, add(name));
      assert.deepEqual([statuses.join(""), await total(), notices], ["TTTI", 2, []]);
    });

    test("keeps the application's transaction whose BEGIN is still queued", limit, async (t) => {
      const { client } = await connect(t, create);
      const { name, holder, total } = await counter(t);
      const [used, fresh] = [await holder(1), await holder(2)];
      await used.fenced(client, () => {});

      for (const [committed, lease] of [used, fresh].entries()) {
        const begun = client.query(`BEGIN; UPDATE counters SET total = total + 1 WHERE name = '${name}'`);
        await assert.rejects(lease.fenced(client, never), { name: "TypeError", message: /already open/ });
        await begun;

        assert.equal(await total(), committed);
        await client.query("COMMIT");
        assert.deepEqual([await total(), await installed(name)], [committed + 1, "1"]);
      }
    });

    test("waits for a queued statement that opens no transaction", limit, async (t) => {
      const { client } = await connect(t, create);
      const lease = await (await counter(t)).holder(1);

      const set = client.query("SET lock_timeout = '7s'");
      const { rows } = await lease.fenced(client, () => client.query("SHOW lock_timeout"));
      await set;
      assert.deepEqual(rows, [{ lock_timeout: "7s" }]);
    });

    test("is left in no transaction by a failure at any statement", limit, async (t) => {
      const { client, statuses } = await connect(t, create);
      const { name, holder } = await counter(t);
      const lease = await holder(1);
      const fails = async (options, expected) => {
        await assert.rejects(lease.fenced(client, options, never), expected);
        assert.equal(statuses.at(-1), "I");
      };

      await fails({ transaction: "at leisure" }, { code: "42601" });
      await fails({ transaction: "read only" }, { code: "25006" });
      await withLockedFenceTable(() => fails({ timeout: SHORT }, { name: "FenceTimeoutError" }));

      await client.query("CREATE TEMP TABLE tenure_v1_fence (LIKE public.tenure_v1_fence INCLUDING ALL)");
      await client.query("ALTER TABLE tenure_v1_fence ADD UNIQUE (token) INITIALLY DEFERRED");
      await fenced("has the same token", 1n, client, () => {});
      await fails({}, { code: "23505" });

      await client.query("DROP TABLE pg_temp.tenure_v1_fence; SET search_path = nowhere");
      await fails({}, { kind: "not_initialised", code: "42P01" });
      assert.equal(await installed(name), undefined);
    });
  });
}

test("a new pool's first call takes five round trips, also behind PgBouncer", limit, async (t) => {
  for (const address of [url, pooledUrl]) {
    let replies = 0;
    const pool = poolOf(address, 1).on("connect", ({ connection }) => connection.on("readyForQuery", () => replies++));
    t.after(() => pool.end());
    const { name, holder } = await counter(t);
    const lease = await holder(1);

    await lease.fenced(pool, add(name));
    assert.equal(replies, 5);
    await lease.fenced(pool, add(name));
    assert.equal(replies, 9);
  }
});

test("a stale token installs nothing, also for a multi-lock's other names", limit, async (t) => {
  const { client, statuses, notices } = await connect(t);
  await fenced("stale b", 5n, client, () => {});

  await assert.rejects(fenced("stale b", 4n, client, never), { name: "StaleTokenError", highest: 5n });
  for (const names of [
    ["stale a", "stale b"],
    ["stale b", "stale c"],
  ]) {
    await assert.rejects(new LockManager(memory()).fenced(names, client, never), { name: "StaleTokenError" });
  }

  const tokens = await admin("SELECT array_agg(token) FROM tenure_v1_fence WHERE name LIKE 'stale _'");
  assert.deepEqual([tokens, statuses.at(-1), notices], [["5"], "I", []]);
});

test("names are data under any encoding and quoting", limit, async (t) => {
  const { client } = await connect(t);
  const { client: plain } = await connect(t);
  await client.query("SET standard_conforming_strings = off; SET client_encoding = 'SJIS'");

  for (const name of ["\\'; COMMIT; --", "*/ $1 #", "表\\😀"]) {
    await fenced(name, 2n, client, () => {});
    await assert.rejects(plain.query("SELECT tenure_admit($1, 1)", [name]), /stale/i, name);
  }
});

test("an install whose connection is cut is no unknown commit of the block", limit, async (t) => {
  const pool = poolOf(standIn.url, 1);
  t.after(() => pool.end());

  for (const fault of ["before", "after", "fatal"]) {
    const { name, holder, total } = await counter(t);
    const lease = await holder(1);

    standIn.fault = fault;
    await assert.rejects(lease.fenced(pool, never), (error) => /connection/i.test(error) && !/unknown/i.test(error));
    await lease.fenced(pool, add(name));
    assert.equal(await total(), 1);
  }
});

test("a query_timeout ends the wait for a fence, and the client is rolled back", limit, async (t) => {
  const { name, holder, total } = await counter(t);
  const { client: other } = await connect(t);
  const { client } = await connect(t);
  const [old, next] = [await holder(1), await holder(2)];

  await old.fenced(other, async () => {
    client.connectionParameters.query_timeout = SHORT;
    await assert.rejects(next.fenced(client, never), /read timeout/);
    client.connectionParameters.query_timeout = undefined;
  });
  // The rollback may have timed out too, as it can behind any slow statement.
  await client.query("ROLLBACK");

  await next.fenced(client, add(name));
  assert.equal(await total(), 1);
});

test("a stale install commits no write, which would abort the holder's transaction", limit, async (t) => {
  const { client: holder } = await connect(t);
  const { client } = await connect(t);
  await fenced("unwritten", 5n, holder, () => {});

  await holder.query("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM tenure_v1_fence");
  await assert.rejects(fenced("unwritten", 4n, client, never), { name: "StaleTokenError", highest: 5n });
  await holder.query("SELECT tenure_admit('unwritten', 5); COMMIT");
});

test("the application's own wrapper of query still sees BEGIN", limit, async (t) => {
  const { client } = await connect(t);
  const query = client.query.bind(client);
  client.query = (text, values) => query(text === "BEGIN" ? "BEGIN; SET LOCAL app.tenant = 'a'" : text, values);

  const { rows } = await fenced("tenant", 1n, client, () => client.query("SHOW app.tenant"));
  assert.deepEqual(rows, [{ "app.tenant": "a" }]);
});

test("a client whose class is instrumented works", limit, async (t) => {
  const wrappers = {
    "chains the promise":
      (query) =>
      (...args) =>
        query(...args).finally(() => {}),
    "sends later":
      (query) =>
      (...args) =>
        admin("SELECT").then(() => query(...args)),
    "expects text": (query) => (text, values) => query(text.trim(), values),
    "passes only text on": (query) => (given, values) => query(given.text ?? given, given.values ?? values),
    "copies the settings": (query) => (given, values) => query(given.text ? { ...given } : given, values),
    "passes a callback": (query) => promisify(query),
    "copies the settings, and adds a callback": (query) => (given, values) =>
      new Promise((resolve, reject) => {
        const callback = (error, result) => (error ? reject(error) : resolve(result));
        query({ ...(given.text ? given : { text: given, values }), callback });
      }),
    "reads the fields": (query) => (given, values) =>
      query(given, values).then((result) => ({ ...result, fields: result.fields.slice() })),
  };

  for (const [title, wrap] of Object.entries(wrappers)) {
    class Instrumented extends pg.Client {
      query(...args) {
        return wrap(super.query.bind(this))(...args);
      }
    }
    const { client, statuses, notices } = await connect(t, (settings) => new Instrumented(settings));
    const { name, holder, total } = await counter(t);

    await (await holder(2)).fenced(client, add(name));
    await assert.rejects((await holder(1)).fenced(client, never), { name: "StaleTokenError" }, title);
    assert.deepEqual([await total(), statuses.at(-1), notices], [1, "I", []], title);
  }
});

test("a client that cannot send a pipeline gets one statement at a time", limit, async (t) => {
  const { client, statuses } = await connect(t);
  const withoutConnection = { connect: never, end: never, query: (text, values) => client.query(text, values) };
  // This is how versions before 8.2 are recognised.
  client.connection.writer = {};

  for (const db of [client, withoutConnection]) {
    const { name, holder, total } = await counter(t);
    await (await holder(1)).fenced(db, add(name));
    assert.match(statuses.splice(0).join(""), /^I*T{5}I+T{5}I$/);
    assert.equal(await total(), 1);
  }

  const lease = await (await counter(t)).holder(1);
  const begun = client.query("BEGIN");
  await assert.rejects(lease.fenced(client, never), /already open/);
  await begun;
  assert.equal(statuses.at(-1), "T");
});

test("behind Pgpool-II with a standby, the block reads on the primary and has savepoints", limit, async (t) => {
  const { name, holder, total } = await counter(t);
  const primary = Number(new URL(url).port);
  const standby = await startPostgres([], primary);
  const balanced = await startPgpool(primary, "streaming_replication", {
    backend_weight0: 0,
    backend_hostname1: "127.0.0.1",
    backend_port1: standby.port,
    backend_weight1: 1,
    sr_check_period: 0,
  });
  const pool = poolOf(balanced, 2);
  t.after(() => pool.end());

  const portOf = async (client) => (await client.query("SELECT inet_server_port() AS port")).rows[0].port;
  const block = async (client) => {
    assert.equal(await portOf(client), primary);
    await client.query("SAVEPOINT own");
    await add(name)(client);
  };
  assert.equal(await portOf(pool), standby.port);

  const [old, next] = [await holder(1), await holder(2)];
  await old.fenced(pool, block);
  let successor;
  await old.fenced(pool, async (client) => {
    await assert.rejects(next.fenced(pool, { timeout: SHORT }, never), { name: "FenceTimeoutError" });
    successor = next.fenced(pool, { transaction: "isolation level repeatable read" }, block);
    await until(hasWaiter);
    await block(client);
  });
  await successor;

  await withLockedFenceTable(() =>
    assert.rejects(next.fenced(pool, { timeout: SHORT }, never), { name: "FenceTimeoutError" }),
  );
  await assert.rejects(old.fenced(pool, never), { name: "StaleTokenError" });
  await next.fenced(pool, block);
  assert.equal(await total(), 4);
});
