// Starts the PostgreSQL server of the fenced tests, and creates their tables.
import assert from "node:assert/strict";
import { after } from "node:test";

import pg from "pg";
import { LockManager, memory, postgres } from "tenure";

import { startPgbouncer, startPostgres } from "../servers.mjs";
import { startStandIn } from "./stand-in.mjs";

/** A TTL and a time limit, in ms, that pass only if a test skips them. */
export const TTL = 3_600_000;
export const AT_MOST = 600_000;

const SCHEMA = `
  CREATE TABLE counters (name text PRIMARY KEY, total integer NOT NULL);
  CREATE TABLE at_commit (statement text);
  CREATE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN EXECUTE NEW.statement; RETURN NULL; END $$;
  CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON at_commit INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION at_commit()`;

const server = await startPostgres();
export const { url } = server;
export const otherUrl = url.replace(/postgres$/, "other");
export const pooledUrl = await startPgbouncer(server.port);

/** Runs a statement on a connection of its own, and resolves to its first value. */
export async function admin(text, address = url) {
  const client = new pg.Client(address);
  await client.connect();
  try {
    return Object.values((await client.query(text)).rows?.[0] ?? {})[0];
  } finally {
    await client.end();
  }
}

await admin("CREATE DATABASE other");
for (const address of [url, otherUrl]) {
  const pool = new pg.Pool({ connectionString: address });
  await postgres(pool).init();
  await pool.query(SCHEMA);
  await pool.end();
}

export const never = () => assert.fail("the block has run");

let counters = 0;

/** Creates a counter, and functions for the leases of the lock of the same name. */
export async function counter(t) {
  const name = `counter ${counters++}`;
  await admin(`INSERT INTO counters VALUES ('${name}', 0)`);

  /** Resolves to a held lease with this token, in a store of its own. */
  const holder = async (token, ttl = 600_000) => {
    const locks = new LockManager(memory(), { ttl });
    t.after(() => locks.close());
    for (let earlier = 1; earlier < token; earlier++) await locks.request(name, () => {});
    return locks.acquire(name);
  };
  return { name, holder, total: () => admin(`SELECT total FROM counters WHERE name = '${name}'`) };
}

export const hasWaiter = () => admin("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event_type = 'Lock'");

/** Runs `work` while the whole table of fences is locked. */
export function withLockedFenceTable(work) {
  return inOpenTransaction(async (client) => {
    await client.query("LOCK tenure_v1_fence");
    await work();
  });
}

/** Passes `work` a client of its own that has begun a transaction. */
export async function inOpenTransaction(work) {
  const client = new pg.Client(url);
  await client.connect();
  try {
    await client.query("BEGIN");
    await work(client);
  } finally {
    await client.end();
  }
}

export const standIn = await startStandIn(server.port);
after(() => standIn.stop());

/** Returns a manager that is closed with the test `t`, and the warnings that it has given. */
export function managerOf(t, store = memory()) {
  const warnings = [];
  const locks = new LockManager(store, { ttl: TTL, onWarning: (message) => warnings.push(message) });
  t.after(() => locks.close());
  return { locks, store, warnings };
}

/** Resolves to whether `promise` is still pending after a round trip to the server. */
export function isPending(promise) {
  const settled = () => false;
  return Promise.race([promise.then(settled, settled), admin("SELECT true")]);
}
