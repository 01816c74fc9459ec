// What is particular to PostgreSQL: the schema, errors, the application's transactions, and fences.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { inspect } from "node:util";

import pg from "pg";
import postgresJs from "postgres";
import { LockManager, PostgresFence, postgres } from "tenure";
import { Election } from "tenure/election";

import { quiet, until } from "./behaviour/helpers.mjs";
import { site } from "./behaviour/take-over.mjs";
import { freePort, startPostgres } from "./servers.mjs";

const limit = { timeout: 60_000 };
const { url } = await startPostgres();
const take = (client, name, options = {}) =>
  new LockManager(postgres(client, quiet)).request(name, options, (lease) => lease.token);
const refusal = (client, options) => take(client, "refused", options).then(assert.fail, (error) => error.cause);

function pool(t, connectionString = url, options = {}) {
  const created = new pg.Pool({ connectionString, ...options }).on("error", () => {});
  t.after(() => created.end());
  return created;
}

async function connect(t) {
  const client = new pg.Client(url);
  await client.connect();
  t.after(() => client.end());
  return client;
}

/** Reads a lock's last token from the lease table. */
async function lastToken(t, name) {
  const { rows } = await pool(t).query("SELECT token FROM tenure_v1_lease WHERE name = $1", [name]);
  return BigInt(rows[0].token);
}

const setup = new pg.Client(url);
await setup.connect();
await postgres(setup).init();
await setup.query("CREATE SCHEMA empty; CREATE USER app PASSWORD 'hunter2'; CREATE TABLE orders (writer bigint)");
await setup.end();

describe("PostgreSQL", { concurrency: true }, () => {
  test("missing tables are reported, and init creates them, also concurrently", limit, async (t) => {
    const own = pool(t, url, { options: "-c search_path=empty" });
    const { kind, code, message } = await refusal(own);
    assert.deepEqual([kind, code], ["not_initialised", "42P01"]);
    assert.match(message, /init\(\).*does not exist/);
    await Promise.all([1, 2, 3].map(() => postgres(own).init()));
    const first = await take(own, "a");
    await postgres(own).init();
    assert.ok((await take(own, "a")) > first);
  });

  test("each refusal has its kind and code, and no password", limit, async (t) => {
    for (const [address, kind, code] of [
      [url.replace("postgres@", "app:hunter3@"), "authentication", "28P01"],
      [url.replace("postgres@", "app@"), "authentication", undefined],
      [url.replace("postgres@", "app:hunter2@"), "permission", "42501"],
      [`${url}_missing`, "invalid_address", "3D000"],
      [`${url}?ssl=true`, "tls", undefined],
    ]) {
      const error = await refusal(pool(t, address));
      assert.deepEqual([error.kind, error.code, error.failure.permanent], [kind, code, true]);
      assert.doesNotMatch(inspect(error, { depth: null }), /hunter/);
    }
    const down = await refusal(pool(t, `postgres://127.0.0.1:${await freePort()}`), { ifAvailable: true });
    assert.deepEqual([down.kind, down.failure.kind], ["unreachable", "notSent"]);
    assert.match((await refusal(new pg.Client(url))).message, /call connect/);
    assert.throws(() => postgres(url), /pg\.Pool/);
  });

  test("a client that cannot work is refused, and takes no lock", limit, async (t) => {
    const [binary, own] = [pool(t, url, { binary: true }), pool(t)];
    const copying = postgresJs(url, { transform: { row: { from: (row) => ({ ...row }) } } });
    t.after(() => copying.end());
    for (const [client, advice] of [
      [copying, /transform\.row/],
      [binary, /binary: true/],
      [{ query: (text, values) => binary.query(text, values) }, /binary: true/],
      [{ query: async (text, values) => (await own.query(text, values)).rows }, /must resolve to \{ rows \}/],
    ]) {
      const request = take(client, "unusable", { ttl: 600_000, signal: AbortSignal.timeout(20_000), onError() {} });
      await assert.rejects(request, { name: "LeaseDeniedError", message: advice });
    }
    await take(own, "unusable");
  });

  test("a pool may be behind a Proxy", limit, async (t) => {
    const own = pool(t);
    const lazy = new Proxy({}, { get: (_, key) => own[key]?.bind?.(own) ?? own[key] });
    assert.ok(await take(lazy, "lazy", { signal: AbortSignal.timeout(20_000), onError() {} }));
  });

  test("the server's settings are checked", limit, async (t) => {
    const [own, warnings] = [pool(t), []];
    await new LockManager(postgres(own, { onWarning: (text) => warnings.push(text) })).request("checked", () => {});
    assert.equal(warnings.length, 1, `${warnings}`);
    assert.match(warnings[0], /fsync is off/);
    const standby = { query: (text, values) => own.query(text.replace("pg_is_in_recovery()", "true"), values) };
    assert.equal((await refusal(standby)).kind, "unsafe_settings");
  });

  test("init keeps Supabase's roles out, but leaves a deliberate grant, of which the check warns", limit, async (t) => {
    const [client, warnings] = [await connect(t), []];
    await client.query(`CREATE ROLE anon; CREATE ROLE authenticated; CREATE SCHEMA hosted; SET search_path = hosted;
      GRANT USAGE ON SCHEMA hosted TO anon, authenticated;
      ALTER DEFAULT PRIVILEGES IN SCHEMA hosted GRANT ALL ON TABLES TO anon, authenticated`);
    const store = postgres(client, { onWarning: (text) => warnings.push(text) });
    await store.init();
    await client.query(`GRANT ALL ON tenure_v1_lease TO authenticated;
      GRANT SELECT, INSERT, UPDATE ON tenure_v1_fence TO authenticated`);
    await store.init();
    await new LockManager(store).request("hosted", () => {});

    const aboutRoles = warnings.filter((text) => text.startsWith("the role"));
    assert.equal(aboutRoles.length, 1, `${warnings}`);
    assert.match(aboutRoles[0], /: REVOKE ALL ON hosted\.tenure_v1_fence FROM authenticated;$/);
  });

  test("a forced take-over's token is the server's time, and its repeat gets the same", limit, async (t) => {
    const client = await connect(t);
    const store = postgres(client, quiet);
    await store.init();
    const app = site(store, "taken over");
    const seen = await app.edit("Alice");

    const { rows } = await client.query("SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint AS now");
    const { token } = await app.takeOver("Bob", seen);
    assert.ok(BigInt(token) >= BigInt(rows[0].now), `${token} is before ${rows[0].now}`);
    assert.equal((await app.takeOver("Bob", seen)).token, token);
  });

  test("no request joins the application's transaction", limit, async (t) => {
    const [client, errors] = [await connect(t), []];
    const locks = new LockManager(postgres(client, quiet), { onError: (error) => errors.push(error) });
    const lease = await locks.acquire("outside");
    const { token } = lease;
    await client.query("BEGIN");
    assert.match((await refusal(client)).message, /inside a transaction/);
    assert.equal(await lease.release(), false);
    await client.query("ROLLBACK");
    // The release is repeated, and was not rolled back.
    assert.ok((await take(pool(t), "outside", { signal: AbortSignal.timeout(20_000) })) > token);
    assert.match(errors[0].message, /inside a transaction/);
  });

  test("a pool of one connection serves a holder and a waiter, whatever its type parsers", limit, async (t) => {
    const types = { getTypeParser: (oid) => (oid === 20 ? Number : pg.types.getTypeParser(oid)) };
    const own = pool(t, url, { max: 1, types, application_name: "small" });
    const lease = await new LockManager(postgres(own, quiet)).acquire("small");
    const next = take(own, "small");
    const listener = `FROM pg_stat_activity JOIN pg_locks USING (pid)
      WHERE application_name = 'small' AND locktype = 'advisory' AND mode = 'ShareLock'`;
    await until(async () => (await own.query(`SELECT pg_terminate_backend(pid) ${listener}`)).rowCount === 1);
    await lease.release();
    assert.equal(await next, await lastToken(t, "small"));
  });

  test("a proxy that caches reads answers no request", limit, async (t) => {
    const [own, cacheable] = [pool(t), new Set()];
    // Hyperdrive's documented rule: it caches a statement that neither writes nor names a volatile function it knows.
    const query = (text, values) => {
      if (!/\b(INSERT|UPDATE|DELETE)\b|\b(random|now|timeofday|lastval)\(/i.test(text)) cacheable.add(text);
      return own.query(text, values);
    };
    const [client, fence] = [{ query }, new PostgresFence("cached")];
    const store = postgres(client, quiet);
    const call = { lock: "cached", signal: AbortSignal.timeout(50_000) };
    for (const locks of [store, store.sharing.readers]) {
      const replies = [];
      for (const kind of ["acquire", "renew", "release"]) {
        const request = { kind, nonce: 1n, term: 600_000_000, block: false };
        replies.push((await locks.ask({ ...call, request })).kind);
      }
      assert.deepEqual(replies, ["granted", "renewed", "released"]);
    }
    assert.equal(await store.isTaken("cached", call), false);
    assert.equal(await store.leaders.look("cached", call.signal), undefined);
    await fence.installRead(client, 1n);
    await fence.admitRead(client, 1n);
    await fence.install(client, 3n);
    await assert.rejects(fence.install(client, 2n), { name: "StaleTokenError" });
    assert.deepEqual([...cacheable], []);
  });

  test("a fence admits a transaction, and a newer holder waits for it", limit, async (t) => {
    const [fence, own, old] = [new PostgresFence("orders"), pool(t), await connect(t)];
    await fence.install(own, 33n);
    await assert.rejects(fence.admit(own, 33n), /BEGIN/);
    await assert.rejects(fence.admit(old, 33n), /BEGIN/);
    await old.query("BEGIN");
    await fence.admit(old, 33n);
    const installed = fence.install(own, 34n).then(() => own.query("SELECT writer FROM orders"));
    const blocked = "SELECT FROM pg_stat_activity WHERE $1 = ANY(pg_blocking_pids(pid))";
    await until(async () => (await own.query(blocked, [old.processID])).rowCount === 1);
    await old.query("INSERT INTO orders VALUES (33); COMMIT");
    assert.deepEqual((await installed).rows, [{ writer: "33" }]);
    await old.query("BEGIN");
    await assert.rejects(fence.admit(old, 33n), { name: "StaleTokenError", offered: 33n, highest: 34n });
    await old.query("ROLLBACK");
    await assert.rejects(own.query("SELECT tenure_admit('orders', 33)"), { code: "TN001" });
  });
});

describe("postgres.js", { concurrency: true }, () => {
  function open(t, address = url, options = {}) {
    const sql = postgresJs(address, { onnotice() {}, ...options });
    t.after(() => sql.end());
    return sql;
  }

  test("missing tables are reported, init creates them, and the settings are checked", limit, async (t) => {
    const [sql, warnings] = [open(t, url, { connection: { search_path: "second" } }), []];
    await sql`CREATE SCHEMA second`;
    const { kind, code } = await refusal(sql);
    assert.deepEqual([kind, code], ["not_initialised", "42P01"]);
    const store = postgres(sql, { onWarning: (text) => warnings.push(text) });
    await Promise.all([store.init(), store.init()]);
    assert.ok(await new LockManager(store).request("a", (lease) => lease.token));
    assert.match(`${warnings}`, /^[^,]*fsync is off/);
  });

  test("each refusal of postgres.js has its kind and code, and no password", limit, async (t) => {
    for (const [address, kind, code] of [
      [url.replace("postgres@", "app:hunter3@"), "authentication", "28P01"],
      [url.replace("postgres@", "app:hunter2@"), "permission", "42501"],
      [`${url}_missing`, "invalid_address", "3D000"],
    ]) {
      const error = await refusal(open(t, address));
      assert.deepEqual([error.kind, error.code, error.failure.permanent], [kind, code, true]);
      assert.doesNotMatch(inspect(error, { depth: null }), /hunter/);
    }
    const down = await refusal(open(t, `postgres://postgres@127.0.0.1:${await freePort()}`), { ifAvailable: true });
    assert.deepEqual([down.kind, down.failure.kind], ["unreachable", "notSent"]);
    const sql = open(t);
    assert.match((await sql.begin((transaction) => refusal(transaction))).message, /inside a transaction/);
    await sql.end();
    assert.match((await refusal(sql)).message, /client is closed/);
  });

  test("the application's transforms and output format change no reply", limit, async (t) => {
    const transform = { value: { from: () => "changed" } };
    const sql = open(t, url, { transform, prepare: false, connection: { bytea_output: "escape" } });
    const election = new Election(postgres(sql, quiet), "transformed");
    await election.campaign("a\\ü\n", async ({ token }) => {
      assert.equal(token, await lastToken(t, "transformed"));
      await until(async () => (await election.leader())?.value === "a\\ü\n");
    });
  });

  test("a fence checks writers in sql.begin, and readers", limit, async (t) => {
    const [fence, sql] = [new PostgresFence("invoices"), open(t)];
    await fence.install(sql, 33n);
    await assert.rejects(fence.admit(sql, 33n), /BEGIN/);
    await sql.begin((transaction) => fence.admit(transaction, 33n));
    await fence.installRead(sql, 34n);
    await assert.rejects(
      sql.begin((transaction) => fence.admit(transaction, 33n)),
      { highest: 34n },
    );
    await fence.admitRead(sql, 34n);
    await fence.install(sql, 35n);
    await assert.rejects(fence.admitRead(sql, 34n), { name: "StaleTokenError", highest: 35n });
  });

  test("a store stops listening when it is closed", limit, async (t) => {
    const sql = open(t, url, { connection: { application_name: "listening" } });
    const last = (pattern) =>
      sql`SELECT FROM pg_stat_activity WHERE application_name = 'listening' AND query ILIKE ${pattern}`;
    const store = postgres(sql, quiet);
    await new LockManager(store).acquire("listened");
    const waiting = assert.rejects(new LockManager(store).acquire("listened"), /was closed/);
    await until(async () => (await last("listen%")).length === 1);
    await Promise.all([store.close(), waiting]);
    await until(async () => (await last("listen%")).length === 0);
  });
});
