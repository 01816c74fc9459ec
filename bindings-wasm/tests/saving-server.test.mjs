// The editing guide's route, `PostgresDocuments` and the endpoint's `release`, on a real PostgreSQL.
import assert from "node:assert/strict";
import { test } from "node:test";

import pg from "pg";
import postgresJs from "postgres";
import { editingTurn, http } from "tenure/http";
import { memory } from "tenure/memory";
import { PostgresDocuments, postgres } from "tenure/postgres";
import { lockEndpoint } from "tenure/server";

import { until } from "./behaviour/helpers.mjs";
import { startGuide } from "./saving/guide-server.mjs";
import { freePort } from "./servers.mjs";

const limit = { timeout: 120_000 };

/** Returns a function that posts to the document's route as `user`, and resolves to the status. */
function poster({ url }, user) {
  return async (request) => {
    const init = { method: "POST", headers: { User: user }, body: JSON.stringify(request) };
    return (await fetch(`${url}/docs/1`, init)).status;
  };
}

/** Gives `user` the turn, and returns a function that posts with its proof. */
async function takeTurn(t, site, user) {
  const post = poster(site, user);
  const store = http(`${site.url}/locks`, { headers: { User: user } });
  t.after(() => store.close());

  const turn = editingTurn(store, "lock:doc:1", { load: async (proof) => ({ proof, status: await post({ proof }) }) });
  turn.subscribe(() => {});
  await until(() => turn.getSnapshot().editor !== undefined);
  assert.equal(await turn.takeOver(), true);

  const { proof, status } = turn.getSnapshot().loaded;
  assert.equal(status, 200);
  return (request) => post({ proof, ...request });
}

test("the guide's route rejects an older save of the same turn, and any of an earlier turn", limit, async (t) => {
  const site = await startGuide(t);
  const alice = await takeTurn(t, site, "alice");
  assert.equal(await alice({ number: 10, value: "newer" }), 204);
  assert.equal(await alice({}), 200);
  assert.equal(await alice({ number: 9, value: "older" }), 409);
  assert.equal(await site.stored(), "newer");

  const bob = await takeTurn(t, site, "bob");
  assert.equal(await alice({ number: 11, value: "late", last: true }), 409);
  assert.equal(await bob({ number: 1, value: "" }), 204);
  assert.equal(await site.stored(), "");
});

test("the guide's route releases after a last save, and saves nothing without a proof", limit, async (t) => {
  const site = await startGuide(t);
  const alice = await takeTurn(t, site, "alice");
  assert.equal(await alice({ number: 1, value: "last", last: true }), 204);
  assert.equal(await alice({ number: 2, value: "released" }), 409);

  const save = { number: 3, value: "no proof" };
  const guest = poster(site, "guest");
  assert.deepEqual([await poster(site, "bob")(save), await guest(save), await guest({})], [409, 403, 200]);
  assert.equal(await site.stored(), "last");
});

test("PostgresDocuments", limit, async (t) => {
  const { pool } = await startGuide(t);
  const sql = postgresJs(pool.options.connectionString);
  t.after(() => sql.end());
  await pool.query(`CREATE SCHEMA app;
    CREATE TABLE app."My ""docs""" (id int PRIMARY KEY, "Text" text, data jsonb, fence_token bigint, fence_save bigint)`);
  let lastId = 0;

  async function newRow(client, column) {
    await pool.query(`INSERT INTO app."My ""docs""" (id) VALUES ($1)`, [++lastId]);
    return [new PostgresDocuments(client, 'app.My "docs"', column), lastId];
  }

  for (const [name, client] of Object.entries({ pg: pool, "postgres.js": sql })) {
    await t.test(`returns values as they were saved, with ${name}`, async () => {
      const texts = ["", "null", "7", '"a"', " '; --\\ $1\r\n\t", "\uFEFFé😀"];
      for (const [column, values] of Object.entries({ Text: texts, data: [...texts, [1, "a"], { a: [null] }, 0] })) {
        const [documents, id] = await newRow(client, column);
        assert.equal(await documents.load(id, 1n), null);
        for (const [at, value] of values.entries()) {
          await documents.save(id, 1n, at + 1, value);
          assert.deepEqual(await documents.read(id), value);
        }
      }
    });

    await t.test(`rejects what was verified before a newer holder's load, with ${name}`, async () => {
      const [documents, id] = await newRow(client, "Text");
      const token = 2n ** 62n;
      await documents.save(id, token, 5, "first");
      await assert.rejects(documents.save(id, token, 5, "again"), { name: "OutOfOrderError", offered: 5n, last: 5n });
      assert.equal(await documents.load(id, token + 1n), "first");

      const stale = { name: "StaleTokenError", offered: token, highest: token + 1n };
      await assert.rejects(documents.save(id, token, 6, "late"), stale);
      await assert.rejects(documents.load(id, token), stale);
      assert.equal(await documents.read(id), "first");
    });
  }

  await t.test("keeps the highest of concurrent saves", async () => {
    const [documents, id] = await newRow(pool, "Text");
    const numbers = [3, 9, 1, 8, 2, 7, 4, 6, 5];
    await Promise.allSettled(numbers.map((number) => documents.save(id, 1n, number, `${number}`)));
    assert.equal(await documents.read(id), "9");
  });

  await t.test("names mistakes, and changes nothing", async () => {
    const [documents, id] = await newRow(pool, "Text");
    await documents.save(id, 1n, 1, "kept");
    for (const number of [undefined, "2", 0, 2.5]) await assert.rejects(documents.save(id, 1n, number, "a"), /number/);
    await assert.rejects(documents.save(id, "2", 2, "a"), /verify/);
    await assert.rejects(documents.save(id, 1n, 2), /needs a value/);
    await assert.rejects(documents.save(id, 1n, 2, "a\0b"), /Unicode/);
    for (const method of ["read", "load", "save"]) await assert.rejects(documents[method](0, 1n, 1, "a"), /no row/);
    assert.throws(() => new PostgresDocuments(pool, "documents"), /a table and a column/);
    assert.equal(await documents.read(id), "kept");
  });
});

test("release() frees only the user's own grant", limit, async (t) => {
  const locks = lockEndpoint(memory(), { authorize: () => "alice" });
  const store = http("http://127.0.0.1/locks", { fetch: (url, init) => locks(new Request(url, init)) });
  t.after(() => store.close());
  const turn = editingTurn(store, "doc", { load: (proof) => proof });
  await turn.edit();
  const proof = turn.getSnapshot().loaded;

  await locks.release("bob", "doc", proof);
  await locks.release(null, "doc", proof);
  await locks.release("alice", "doc", "malformed");
  await locks.verify("alice", "doc", proof);

  await locks.release("alice", "doc", proof);
  await assert.rejects(locks.verify("alice", "doc", proof), { name: "LeaseLostError" });
});

test("release() only reports a failure of the store", limit, async (t) => {
  const onError = t.mock.fn();
  const pool = new pg.Pool({ host: "127.0.0.1", port: await freePort(), connectionTimeoutMillis: 15_000 });
  const locks = lockEndpoint(postgres(pool), { authorize: () => "alice", onError });

  await locks.release("alice", "doc", `1.${"0".repeat(32)}`);
  await until(() => onError.mock.callCount() > 0);
  assert.equal(onError.mock.calls[0].arguments[0].name, "StoreError");
});
