// Readers, permits, multi-locks, periods and read fences on real servers, and against the command `tenure`.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe, test } from "node:test";

import { Cluster } from "ioredis";
import pg from "pg";
import postgresJs from "postgres";
import { createClient } from "redis";
import { LockManager, PostgresFence, RedisFence, etcd, memory, postgres, redis, redlock } from "tenure";

import { quiet, until } from "./behaviour/helpers.mjs";
import { groupCases, locksOfWaiter, periodCases, readerCases, turnstileCases } from "./behaviour/sharing.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";

// Hooks run in order, and the clients must close before their servers.
after(() => Promise.all([pool.end(), sql.end(), ioClient.disconnect(), nodeClient.destroy()]));
const { command, startCluster, startEtcd, startPostgres, startRedis } = await import("./servers.mjs");

const [database, cluster, { host }, ...servers] = await Promise.all([
  startPostgres(),
  startCluster(),
  startEtcd(),
  ...[1, 2, 3].map(() => startRedis()),
]);
const [{ url, port }] = servers;
// One store, because a check of the settings over HTTP is slow on a busy machine.
const rest = redis(await bridge(port), { token: TOKEN, prefix: "b:", tokens: "counter", ...quiet });
const pool = new pg.Pool({ connectionString: database.url, max: 8 });
await postgres(pool).init();
const sql = postgresJs(database.url, { max: 4 });
const inMemory = memory();
const ioClient = new Cluster([cluster[0].url], { keyPrefix: "d:" });
const nodeClient = await createClient({ url }).connect();

const patience = { timeout: 60_000 };
const ifAvailable = true;

/** How to get a store, and its address for the command. */
const stores = {
  "built-in client": [() => redis(url, quiet), url],
  "node-redis, fair": [() => redis(nodeClient, { queue: "fair", ...quiet })],
  "REST, prefix and clock": [() => rest],
  "ioredis, Cluster": [() => redis(ioClient, quiet), `${cluster[0].url}?prefix=d:`],
  PostgreSQL: [() => postgres(pool, quiet), database.url],
  etcd: [() => etcd(`http://${host}`, quiet), `etcd://${host}`],
  "postgres.js": [() => postgres(sql, quiet)],
  memory: [() => inMemory],
};

/** Resolves to the exit code of the command with these arguments, which does not wait, and what it ran. */
async function attempt(address, ...args) {
  const { child, status, errors } = command("run", "--store", address, "--no-wait", ...args, "--", "echo", "ran");
  let output = "";
  child.stdout.on("data", (text) => (output += text));
  const code = await status;
  assert.ok(code === 0 || code === 75, errors());
  return code === 75 ? "busy" : output.trim() || "skipped";
}

/** Calls `during` while the command holds a lock. */
async function holding(address, args, during) {
  const { child, status, errors } = command("run", "--store", address, ...args, "--", "sh", "-c", "echo; cat");
  const held = Promise.race([once(child.stdout, "data"), status.then(() => assert.fail(errors()))]);
  await during(held).finally(() => child.stdin.end());
  assert.equal(await status, 0);
}

const commandCases = {
  async "readers, permits and multi-locks exclude the command's, both ways"(connect, name, address) {
    const locks = new LockManager(connect());
    const isFree = (options) => locks.request(name, { ...options, ifAvailable }, Boolean);
    await locks.request(name, { limit: 1 }, async () => {
      assert.equal(await attempt(address, "--shared", name), "ran");
      assert.equal(await attempt(address, "--limit", "1", name), "busy");
      assert.equal(await attempt(address, "--also", name, `${name}b`), "busy");
    });
    await locks.requestAll([name, `${name}b`], async () => {
      assert.equal(await attempt(address, "--shared", name), "busy");
    });
    await holding(address, ["--limit", "1", name], async (held) => {
      await held;
      assert.deepEqual([await isFree({}), await isFree({ limit: 1 })], [false, false]);
      assert.deepEqual([await isFree({ mode: "shared" }), await isFree({ limit: 2 })], [true, true]);
    });
  },

  async "a waiting writer keeps the other client's readers out, both ways"(connect, name, address) {
    const locks = new LockManager(connect());
    const reader = await new LockManager(connect()).acquire(name, { mode: "shared" });
    const isClosed = () => locks.request(name, { mode: "shared", ifAvailable }, (lease) => !lease);
    await holding(address, [name], async (held) => {
      await until(isClosed);
      await Promise.all([reader.release(), held]);
    });
    const next = await new LockManager(connect()).acquire(name, { mode: "shared" });
    const writing = new LockManager(connect()).request(name, () => {});
    await until(isClosed);
    assert.equal(await attempt(address, "--shared", name), "busy");
    await Promise.all([next.release(), writing]);
  },

  async "a period that one client has done is done for the other"(connect, name, address) {
    const [locks, oncePer] = [new LockManager(connect()), 36_500 * 86_400_000];
    assert.equal(await locks.request(name, { oncePer }, Boolean), true);
    assert.equal(await attempt(address, "--once-per", "36500d", name), "skipped");
    assert.equal(await attempt(address, "--once-per", "36500d", `${name}b`), "ran");
    assert.equal(await locks.request(`${name}b`, { oncePer }, Boolean), false);
  },
};

describe("sharing", () => {
  for (const [index, [title, [connect, address]]] of Object.entries(stores).entries()) {
    const hasTurnstile = new LockManager(connect()).guarantees.sharing === "turnstile";
    const all = {
      ...readerCases,
      ...(hasTurnstile && turnstileCases),
      ...groupCases,
      ...periodCases,
      ...(address && commandCases),
    };
    describe(title, { concurrency: 3 }, () => {
      for (const [number, [behaviour, check]] of Object.entries(all).entries()) {
        test(`${title}: ${behaviour}`, patience, () => check(connect, `case-${index}-${number}-`, address));
      }
    });
  }
});

test("no_turnstile_without_readers: the holder of a plain Redis lock is no reader", patience, async () => {
  await nodeClient.set("foreign", "another library", { PX: 600_000 });
  assert.deepEqual(await locksOfWaiter(redis(url, quiet), "foreign", () => nodeClient.del("foreign")), ["foreign"]);
});

test("a RedLock has multi-locks and slots, but no readers", patience, async () => {
  const connect = () =>
    redlock(
      servers.map((server) => server.url),
      quiet,
    );
  await assert.rejects(new LockManager(connect()).acquire("a", { mode: "shared" }), { name: "NotSupportedError" });
  for (const [number, check] of Object.values(groupCases).entries()) await check(connect, `redlock-${number}`);
});

test("read fences reject deposed readers and writers", patience, async () => {
  const [inRedis, inPostgres] = [new RedisFence(redis(ioClient, quiet), "orders"), new PostgresFence("orders")];
  for (const call of [(method, token) => inRedis[method](token), (method, token) => inPostgres[method](pool, token)]) {
    await call("install", 3n);
    await call("admitRead", 9n);
    await call("installRead", 5n);
    await call("installRead", 4n);
    await call("admitRead", 4n);
    await assert.rejects(call("install", 3n), { name: "StaleTokenError", highest: 5n });
    await call("install", 6n);
    await assert.rejects(call("admitRead", 5n), { name: "StaleTokenError", highest: 6n });
    await assert.rejects(call("installRead", 5n), { name: "StaleTokenError", highest: 6n });
  }
  assert.equal(await inRedis.read(7n, "{orders}:total"), null);
  await inRedis.write(6n, "{orders}:total", "stale 9");
  assert.equal(await inRedis.read(7n, "{orders}:total"), "stale 9");
  await assert.rejects(inRedis.read(5n, "{orders}:total"), { name: "StaleTokenError" });
});
