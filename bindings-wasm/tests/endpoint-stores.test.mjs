// The lock endpoint on each of its stores.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, describe, test } from "node:test";

import pg from "pg";
import { memory, postgres, redis } from "tenure";
import { http } from "tenure/http";
import { lockEndpoint } from "tenure/server";

import { WAKE_UP, cases } from "./behaviour/cases.mjs";
import { NONCE, authorize, endpointCases, post, throughEndpoint } from "./behaviour/endpoint.mjs";
import { quiet, until } from "./behaviour/helpers.mjs";
import { takeOverCases } from "./behaviour/take-over.mjs";
import { bundle, isolated } from "./downloads.mjs";
import { freePort, startPostgres, startRedis } from "./servers.mjs";
import { serve } from "./workerd.mjs";

const limit = { timeout: 120_000 };
const poolOf = ({ url }) => new pg.Pool({ connectionString: url, allowExitOnIdle: true }).on("error", () => {});
const [database, server] = await Promise.all([startPostgres(), startRedis()]);
const [pool, shared] = [poolOf(database), memory()];
await postgres(pool).init();
const settings = { date: "2026-01-01", flags: ["nodejs_compat"], objects: { LOCKS: "LockObject" } };
const worker = await serve({ after }, join(import.meta.dirname, "pages/endpoint-worker.js"), settings);

const stores = { memory: () => shared, Redis: () => redis(server.url, quiet), PostgreSQL: () => postgres(pool, quiet) };

describe("a page's store behaves like any other", { concurrency: true }, () => {
  for (const [title, run] of Object.entries(cases).filter(([name]) => name !== WAKE_UP)) {
    for (const [name, connect] of Object.entries(stores))
      test(`${name}: ${title}`, limit, () => run(throughEndpoint(connect), title));
    test(`Durable Objects: ${title}`, limit, () =>
      run(() => http(`${worker}/locks`, { headers: { User: "alice" } }), title),
    );
  }
});

describe("the page is not trusted", () => {
  for (const [title, run] of Object.entries({ ...endpointCases, ...takeOverCases })) {
    for (const [name, connect] of Object.entries(stores)) test(`${name}: ${title}`, limit, () => run(connect, title));
    test(`Durable Objects: ${title}`, limit, async () => {
      assert.equal(await (await fetch(`${worker}/case`, { method: "POST", body: title })).text(), "ok");
    });
  }
});

const acquire = { kind: "acquire", nonce: NONCE, ttl: 60_000 };

/** Asserts that a replica, which has Alice's lease, neither confirms it nor reports it as lost. */
async function assertFailsOnReplica(store, token) {
  const endpoint = lockEndpoint(store, { authorize, onError() {} });
  await assert.rejects(endpoint.verify("alice", "replica", `${token}.${NONCE}`), { name: "StoreError" });
  const { code, permanent } = await post(endpoint, "alice", { ...acquire, name: "replica", kind: "renew", token });
  assert.deepEqual([code, permanent], ["store", false]);
}

test("a Redis server that has become a replica verifies nothing", limit, async () => {
  const demoted = await startRedis();
  const store = redis(demoted.url, quiet);
  const { token } = await post(lockEndpoint(store, { authorize }), "alice", { ...acquire, name: "replica" });
  await demoted.cli("replicaof", "127.0.0.1", `${await freePort()}`);
  await assertFailsOnReplica(store, token);
});

test("a PostgreSQL standby verifies nothing", limit, async () => {
  const store = postgres(poolOf(await startPostgres([], database.port)), quiet);
  const { token } = await post(lockEndpoint(stores.PostgreSQL(), { authorize }), "alice", {
    ...acquire,
    name: "replica",
  });
  await until(() => store.isTaken("replica", { signal: AbortSignal.timeout(30_000) }));
  await assertFailsOnReplica(store, token);
});

test("the endpoint holds elections with only one store's entry point", limit, async () => {
  for (const [name, target] of Object.entries({ redis: server.url, postgres: pool })) {
    const { files } = await bundle(`export * from "tenure/server"; export { ${name} } from "tenure/${name}";`, "page");
    const alone = await import(
      `data:text/javascript;base64,${Buffer.from(isolated(files[0].contents)).toString("base64")}`
    );
    const endpoint = alone.lockEndpoint(alone[name](target, quiet), { authorize });
    const { token } = await post(endpoint, "alice", { ...acquire, name });
    await post(endpoint, "alice", { name, kind: "publish", nonce: NONCE, token, edition: 1, value: "Alice" });
    assert.equal((await post(endpoint, "bob", { name, kind: "observe" })).value, "Alice");
  }
});
