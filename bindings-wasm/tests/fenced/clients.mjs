// The clients that CI runs the fenced cases on. `describeFenced` says what each function returns.
import { sql as drizzleSql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { drizzle as drizzleOnPostgresJs } from "drizzle-orm/postgres-js";
import knex from "knex";
import { Kysely, PostgresDialect, sql as kyselySql } from "kysely";
import pg from "pg";
import postgresJs from "postgres";

export const poolOf = (connectionString, max) => new pg.Pool({ connectionString, max }).on("error", () => {});

const asWords = (level) => `isolation level ${level}`;
const asObject = (isolationLevel) => ({ isolationLevel });

/** Returns `savepoint` for a client that sends statements with `sql`. */
export const savepointWith = (sql) => async (transaction, work) => {
  await sql(transaction, "SAVEPOINT own");
  try {
    await work(transaction);
  } catch (error) {
    await sql(transaction, "ROLLBACK TO own");
    throw error;
  }
};

function openPg(address, size) {
  const pool = poolOf(address, size);
  const sql = async (client, text) => (await client.query(text)).rows;
  return {
    db: pool,
    lockClient: pool,
    sql,
    savepoint: savepointWith(sql),
    async inTransaction(work) {
      const client = await pool.connect();
      await client.query("BEGIN");
      await work(client, client);
      await client.query("COMMIT");
      client.release();
    },
    isolation: asWords,
    close: () => pool.end(),
  };
}

function openPostgresJs(address, max) {
  const sql = postgresJs(address, { max, prepare: false, onnotice() {} });
  return {
    db: sql,
    lockClient: sql,
    sql: (transaction, text) => transaction.unsafe(text),
    savepoint: (transaction, work) => transaction.savepoint(work),
    inTransaction: (work) => sql.begin((transaction) => work(transaction, transaction)),
    isolation: asWords,
    close: () => sql.end(),
  };
}

function withDrizzle(db) {
  return {
    db,
    lockClient: db.$client,
    async sql(transaction, text) {
      const result = await transaction.execute(drizzleSql.raw(text));
      return result.rows ?? result;
    },
    savepoint: (transaction, work) => transaction.transaction(work),
    inTransaction: (work) => db.transaction((transaction) => work(transaction, transaction)),
    isolation: asObject,
    close: () => db.$client.end(),
  };
}

function openKnex(connection, max) {
  const db = knex({ client: "pg", connection, pool: { min: 0, max }, log: { warn() {} } });
  return {
    db,
    sql: async (transaction, text) => (await transaction.raw(text)).rows,
    savepoint: (transaction, work) => transaction.transaction(work),
    inTransaction: (work) => db.transaction((transaction) => work(transaction, transaction)),
    isolation: asObject,
    close: () => db.destroy(),
  };
}

function openKysely(address, size) {
  const pool = poolOf(address, size);
  const db = new Kysely({ dialect: new PostgresDialect({ pool }) });
  const sql = async (transaction, text) => (await kyselySql.raw(text).execute(transaction)).rows;
  return {
    db,
    lockClient: pool,
    sql,
    savepoint: savepointWith(sql),
    inTransaction: (work) => db.transaction().execute((transaction) => work(transaction, transaction)),
    isolation: asObject,
    close: () => pool.end(),
  };
}

export const CLIENTS = {
  pg: openPg,
  "postgres.js": openPostgresJs,
  Drizzle: (address, size) => withDrizzle(drizzle(poolOf(address, size))),
  "Drizzle on postgres.js": (address, size) => withDrizzle(drizzleOnPostgresJs(openPostgresJs(address, size).db)),
  Knex: openKnex,
  Kysely: openKysely,
};

/** Opens one of the `CLIENTS` until the test `t` ends. */
export function openClient(t, kind, address) {
  const client = CLIENTS[kind](address, 3);
  t.after(() => client.close());
  return client;
}
