// Two copies of the package in one process, as Next.js makes them. Here they are the CommonJS build and the ES build.
import assert from "node:assert/strict";
import { cpSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { env } from "node:process";
import { describe, test } from "node:test";

import pg from "pg";

import { deferred, quiet, until } from "./behaviour/helpers.mjs";
import { inner } from "./inner.mjs";
import { folder, startPostgres, startRedis } from "./servers.mjs";

const limit = { timeout: 120_000 };
const TTL = 3_600_000;
const redisUrl = `redis://127.0.0.1:${env.TENURE_REDIS}`;
const require = createRequire(import.meta.url);

// Neither copy loads `tenure`, whose WebAssembly module would serve every call.
const first = require("tenure/redis");
const { memory } = require("tenure/memory");

const { url } = await startPostgres();

const second = await import("tenure/postgres");
const { redlock } = await import("tenure/redlock");
const { status } = await import("tenure/admin");
const { lockEndpoint } = await import("tenure/server");
const { ExplorationError, checkpoint, explorePauses, lose } = await import("tenure/testing");
const { detach, release } = await import("tenure/ticket");
const { lockTransaction } = await import("tenure/transaction");

function closing(t, closable) {
  t.after(() => closable.close());
  return closable;
}

const managerOf = (t, store = memory()) => closing(t, new first.LockManager(store, { ttl: TTL, ...quiet }));
const nothing = () => {};
const never = () => assert.fail("the block has run");

async function openPool(t) {
  const pool = new pg.Pool({ connectionString: url }).on("error", nothing);
  t.after(() => pool.end());
  await second.postgres(pool).init();
  return pool;
}

async function openClient(t) {
  const client = new pg.Client(url);
  await client.connect();
  t.after(() => client.end());
  return client;
}

test("the copies have their own classes", () => assert.notEqual(first.LockManager, second.LockManager));

test("a manager of one copy commits with the `fenced` of the other", limit, async (t) => {
  const pool = await openPool(t);
  const locks = managerOf(t);
  await pool.query("CREATE TABLE entries (id serial)");
  const add = (client) => client.query("INSERT INTO entries DEFAULT VALUES");

  await locks.fenced("one", pool, add);
  await locks.fenced(["a", "b"], pool, add);
  await locks.fenced("permits", pool, { limit: 2 }, add);
  await locks.request("one", (lease) => lease.fenced(pool, add));
  await locks.requestAll(["a", "b"], (leases) => leases.fenced(pool, add));
  assert.equal((await pool.query("TABLE entries")).rowCount, 5);
});

test("a fenced call knows that it is inside a block of the other copy", limit, async (t) => {
  const pool = await openPool(t);
  const outer = (block) => require("tenure/postgres").fenced("nested", 1n, pool, block);
  await outer(() => assert.rejects(second.fenced("nested", 1n, pool, { timeout: 0 }, never), /cannot be nested/));
});

test("calls with received tokens take turns on one client", limit, async (t) => {
  await openPool(t);
  const client = await openClient(t);
  const calls = [require("tenure/postgres"), second].map(({ fenced }, index) =>
    fenced("turns", 1n, client, () => index),
  );
  assert.deepEqual(await Promise.all(calls), [0, 1]);
});

test("the locks of one transaction are taken in order", limit, async (t) => {
  const client = await openClient(t);
  await client.query("BEGIN");

  const resumed = deferred();
  let sent = 0;
  const transaction = async (text) => {
    sent++;
    await resumed.promise;
    return client.query(text);
  };
  const calls = [require("tenure/transaction").lockTransaction(transaction, "a"), lockTransaction(transaction, "b")];
  await client.query("SELECT");
  assert.equal(sent, 1);

  resumed.resolve();
  await Promise.all(calls);
});

test("they have one clock, because stores and `fenced` read a manager's deadlines", limit, async () => {
  const { clock } = require("./node_modules/tenure/dist/cjs/runtime/clock.js");
  const other = await inner("runtime/clock");
  assert.equal(other.clock, clock);
});

test("a manager runs RedLock, whose machine only the other copy has loaded", limit, async (t) => {
  const servers = await Promise.all([1, 2, 3].map(() => startRedis()));
  const store = closing(
    t,
    redlock(
      servers.map((server) => server.url),
      quiet,
    ),
  );
  const locks = closing(t, new first.LockManager(store, quiet));
  assert.equal(await locks.request("quorum", (lease) => lease.name), "quorum");
});

test("an election of one copy runs on a store of the other", limit, async (t) => {
  const store = second.postgres(await openPool(t), quiet);
  const election = closing(t, new first.Election(store, "office", { ttl: TTL }));
  await election.campaign("Alice", () => until(async () => (await election.leader())?.value === "Alice"));
  await store.close();
});

test("operators' requests, tickets and the endpoint take a store of the other copy", limit, async (t) => {
  const store = closing(t, first.redis(redisUrl, { prefix: `${crypto.randomUUID()}:`, ...quiet }));
  const lease = await managerOf(t, store).acquire("moved");
  assert.equal((await status(store, "moved")).held, true);
  assert.equal(await release(store, await detach(lease)), true);

  const { http } = await import("tenure/http");
  const endpoint = lockEndpoint(store, { authorize: () => ({ id: "alice", name: "Alice" }) });
  const fetch = (address, options) => endpoint(new Request(address, options));
  const remote = closing(t, new first.LockManager(http("http://127.0.0.1/locks", { fetch })));
  assert.equal(await remote.request("moved", (next) => next.name), "moved");
});

test("`lose` reaches a holder of the other copy", limit, async (t) => {
  const locks = managerOf(t);
  const lease = await locks.acquire("lost");
  lose(locks, "lost");
  assert.throws(() => lease.check(), second.LeaseLostError);
});

test("an exploration pauses at a checkpoint of the other copy", limit, async () => {
  const schedulesWith = async (pause) => {
    const work = (store) => new first.LockManager(store).request("account", () => pause());
    return (await explorePauses({ setup: nothing, work, check: nothing, isBlocked: () => false })).schedules;
  };
  assert.equal(await schedulesWith(require("tenure/testing").checkpoint), await schedulesWith(checkpoint));
});

test("every error is an instance of the other copy's class", async () => {
  const imported = { ...second, ExplorationError };
  const required = { ...require("tenure/postgres"), ...require("tenure/testing") };
  const errors = Object.keys(imported).filter((name) => name.endsWith("Error"));
  const isRecognised = (name) => Object.create(required[name].prototype) instanceof imported[name];
  assert.deepEqual(errors.filter(isRecognised), errors);
});

describe("a copy of another version", () => {
  const root = folder();
  const copy = join(root, "node_modules/tenure");
  cpSync(new URL("node_modules/tenure", import.meta.url), copy, { recursive: true });

  const { version } = JSON.parse(readFileSync(join(copy, "package.json"), "utf8"));
  for (const file of globSync(join(copy, "dist/cjs/node/**/*.js"))) {
    writeFileSync(file, readFileSync(file, "utf8").replaceAll(`"${version}"`, '"99.0.0"'));
  }
  const other = createRequire(join(root, "index.js"))("tenure/redis");

  test("shares nothing but its errors", limit, async (t) => {
    const locks = closing(t, new other.LockManager(other.redis(redisUrl, quiet)));
    await assert.rejects(locks.fenced("a", await openPool(t), never), /add `import "tenure\/postgres"`/);
    assert.ok(new other.LeaseLostError("a", "gone") instanceof first.LeaseLostError);
  });

  test("has its stores and leases refused", limit, async (t) => {
    const store = closing(t, other.redis(redisUrl, { prefix: `${crypto.randomUUID()}:`, ...quiet }));
    const lease = await new other.LockManager(store, { ttl: TTL }).acquire("a");
    const uses = [
      () => new first.LockManager(store),
      () => new first.Election(store, "office"),
      () => new first.RedisFence(store, "a"),
      () => lockEndpoint(store, { authorize: () => ({ id: "alice", name: "Alice" }) }),
      () => status(store, "a"),
      () => detach(lease),
    ];
    for (const use of uses) await assert.rejects(async () => use(), /^TypeError: .* another version of Tenure/);
  });
});
