// Tenure finds the `pg` client behind Kysely with a custom query, which must disturb no set-up.
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";

import { Kysely, PostgresDialect, sql } from "kysely";
import pg from "pg";

import { openClient } from "./fenced/clients.mjs";
import { admin, counter, url } from "./fenced/database.mjs";

const limit = { timeout: 120_000 };

function poolWith(t, settings) {
  const pool = new pg.Pool({ connectionString: url, max: 1, ...settings }).on("error", () => {});
  t.after(() => pool.end());
  return pool;
}

const kyselyOn = (pool, log) => new Kysely({ dialect: new PostgresDialect({ pool }), log });

/** Returns a pool whose clients pass each query to `query`, with the client of `pool` below. */
const wrapped = (pool, query) => ({
  async connect() {
    const client = await pool.connect();
    return { query: (text, values) => query(client, text, values), release: () => client.release() };
  },
});

async function assertCommits(t, db) {
  const { name, holder, total } = await counter(t);
  await (await holder(1)).fenced(db, (trx) => sql`UPDATE counters SET total = 1 WHERE name = ${name}`.execute(trx));
  assert.equal(await total(), 1);
}

for (const settings of [{}, { pipeline: true }, { query_timeout: 600_000 }]) {
  test(`the process survives the end of a connection with ${JSON.stringify(settings)}`, limit, async (t) => {
    const pool = poolWith(t, settings);
    const ended = new Promise((resolve) =>
      pool.once("connect", (client) => client.connection.stream.once("close", resolve)),
    );
    const db = kyselyOn(pool);

    const call = (await (await counter(t)).holder(1)).fenced(db, async (trx) => {
      const { rows } = await sql`SELECT pg_backend_pid() AS backend`.execute(trx);
      await admin(`SELECT pg_terminate_backend(${rows[0].backend}, 60000)`);
      await ended;
    });
    await assert.rejects(call, /not queryable/);
    await assertCommits(t, db);
  });
}

test("Kysely's log gets only statements", limit, async (t) => {
  const logged = new Set();
  const log = ({ level, query }) => void logged.add(`${level} ${typeof query.sql}`);
  await assertCommits(t, kyselyOn(poolWith(t), log));
  assert.deepEqual([...logged], ["query string"]);
});

test("a client that takes only text works", limit, async (t) => {
  const textOnly = (client, text, values) => client.query(text.trim(), values);
  await assertCommits(t, kyselyOn(wrapped(poolWith(t), textOnly)));
});

test("a client that treats a custom query as pg-native does works", limit, async (t) => {
  const likeNative = (client, query, values) => {
    if (!query.submit) return client.query(query, values);
    query.submit(new EventEmitter());
    query.once("_done", () => {});
    assert.equal(query.state, "end");
    return query;
  };
  const query = t.mock.fn(likeNative);

  await assertCommits(t, kyselyOn(wrapped(poolWith(t), query)));
  assert.ok(query.mock.calls.every(({ error }) => !error));
});

test("another dialect's connection gets only statements", limit, async (t) => {
  const postgresJs = openClient(t, "postgres.js", url).db;
  const sent = new Set();
  const dialect = new PostgresDialect({});
  const driver = Object.assign(dialect.createDriver(), {
    async acquireConnection() {
      const reserved = await postgresJs.reserve();
      const executeQuery = async (query) => {
        sent.add(typeof query.sql);
        return { rows: await reserved.unsafe(query.sql, query.parameters) };
      };
      return { reserved, executeQuery };
    },
    releaseConnection: async ({ reserved }) => reserved.release(),
  });

  await assertCommits(t, new Kysely({ dialect: Object.assign(dialect, { createDriver: () => driver }) }));
  assert.deepEqual([...sent], ["string"]);
});
