// `tenure/admin` on real servers, and against the command `tenure` in both directions.
import assert from "node:assert/strict";
import { once } from "node:events";
import { hostname } from "node:os";
import { pid } from "node:process";
import { after, describe, test } from "node:test";

import { Cluster } from "ioredis";
import pg from "pg";
import connect from "postgres";
import { createClient } from "redis";
import { breakLock, identify, list, status } from "tenure/admin";
import { postgres } from "tenure/postgres";
import { LockManager, RedisFence, redis } from "tenure/redis";

import { quiet, until } from "./behaviour/helpers.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";

// Hooks run in order, and the clients must close before their servers.
after(() => Promise.all([pool.end(), sql.end(), ioClient.disconnect(), nodeClient.destroy()]));
const { command, startCluster, startPostgres, startRedis } = await import("./servers.mjs");

const [database, cluster, server] = await Promise.all([startPostgres(), startCluster(), startRedis()]);
const pool = new pg.Pool({ connectionString: database.url, max: 8 });
await postgres(pool).init();
await pool.query("CREATE DATABASE other");
const otherUrl = database.url.replace(/postgres$/, "other");
const sql = connect(otherUrl, { onnotice() {} });
await postgres(sql, quiet).init();
const ioClient = new Cluster([cluster[0].url], { keyPrefix: "c:" });
const nodeClient = await createClient({ url: server.url }).connect();
const rest = await bridge(server.port);

const limit = { timeout: 120_000 };
const ttl = 600_000;
const label = "nächtlich & 100% +1\n";

/** Each store, and its address for the command. */
const stores = {
  "built-in client": [redis(server.url, quiet), server.url],
  "node-redis, fair": [
    redis(nodeClient, { prefix: "a:", queue: "fair", ...quiet }),
    `${server.url}?prefix=a:&queue=fair`,
  ],
  REST: [redis(rest, { token: TOKEN, prefix: "b:", ...quiet }), `${server.url}?prefix=b:`],
  "ioredis, Cluster": [redis(ioClient, quiet), `${cluster[0].url}?prefix=c:`],
  PostgreSQL: [postgres(pool, quiet), database.url],
  "postgres.js": [postgres(sql, quiet), otherUrl],
};

const manager = (store, given = label) =>
  new LockManager(identify(store, { label: given, onWarning: assert.fail }), { ttl });

async function listed(store, prefix) {
  const locks = new Map();
  for await (const lock of list(store, prefix)) locks.set(lock.name, lock);
  return [...locks.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

async function ask(address, verb, ...args) {
  const { child, status: exited, errors } = command(verb, "--store", address, ...args);
  const [output, code] = await Promise.all([child.stdout.toArray(), exited]);
  assert.ok(code === 0 || code === 75, errors());
  return Buffer.concat(output).toString();
}

/** Waits until every holder of `name` has recorded itself, which may follow its grant. */
async function identified(store, name) {
  await until(async () => (await status(store, name)).holders.every((holder) => holder.host !== undefined));
  return status(store, name);
}

const cases = {
  async "the command sees a holder's name, and breaks its lock"(store, address) {
    const before = Date.now();
    const lease = await manager(store).acquire("ours");
    const { token } = lease;
    const [{ since, remaining }] = (await identified(store, "ours")).holders;
    assert.ok(since >= before && since <= Date.now() && remaining > ttl / 2 && remaining <= ttl);
    const seen = JSON.parse(await ask(address, "status", "--json", "ours"));
    assert.deepEqual([seen.host, seen.pid, seen.label, `${seen.token}`], [hostname(), pid, label, `${token}`]);
    await ask(address, "break", "ours", "--token", `${token}`);
    assert.deepEqual(await status(store, "ours"), {
      name: "ours",
      held: false,
      shared: false,
      holders: [],
      warnings: [],
    });
    assert.equal(await lease.release(), false);
  },

  async "it sees the command's name, and breaks its lock"(store, address) {
    const flags = ["--store", address, "--ttl", "10m", "--label", label];
    const {
      child,
      status: exited,
      errors,
    } = command("run", ...flags, "theirs", "--", "sh", "-c", "echo $TENURE_TOKEN; cat");
    try {
      const [line] = await Promise.race([once(child.stdout, "data"), exited.then(() => assert.fail(errors()))]);
      const token = BigInt(`${line}`);
      const { holders } = await identified(store, "theirs");
      for (const [holder] of [holders, (await listed(store, "theirs"))[0].holders]) {
        assert.deepEqual([holder.host, holder.label, holder.token], [hostname(), label, token]);
      }
      const waiting = new LockManager(store).request("theirs", (lease) => lease.token);
      assert.deepEqual(
        [await breakLock(store, "theirs", token + 99n), await breakLock(store, "theirs", token)],
        [false, true],
      );
      assert.ok((await waiting) > token);
    } finally {
      child.stdin.end();
      await exited;
    }
  },

  async "readers are named and broken one by one, and a waiting writer is shown"(store) {
    const readers = [];
    for (const name of ["first", "second"])
      readers.push(await manager(store, name).acquire("read", { mode: "shared" }));
    const tokens = readers.map((reader) => reader.readToken);
    for (const { shared, holders } of [await identified(store, "read"), ...(await listed(store, "read"))]) {
      assert.deepEqual(
        [shared, holders.map((one) => [one.label, one.token])],
        [
          true,
          [
            ["first", tokens[0]],
            ["second", tokens[1]],
          ],
        ],
      );
    }
    const locks = manager(store, "writer");
    const writing = locks.request("read", Boolean);
    const expected = locks.guarantees.sharing === "turnstile" ? "writer" : undefined;
    await until(async () => {
      const { waitingWriter } = await status(store, "read");
      return waitingWriter && waitingWriter.label === expected && waitingWriter.token === undefined;
    });
    assert.equal(await breakLock(store, "read", tokens[0]), true);
    assert.deepEqual(await Promise.all(readers.map((reader) => reader.release())), [false, true]);
    assert.equal(await writing, true);
  },

  async "a listing has the held locks with a prefix, which is no pattern"(store) {
    const locks = new LockManager(store, { ttl });
    await locks.request("l*[a]/released", Boolean);
    const names = [..."abcdé"].map((letter) => `l*[a]/${letter}`);
    await locks.requestAll([...names, "lxa/other"], async () => {
      assert.deepEqual(
        (await listed(store, "l*[a]/")).map(({ name }) => name),
        names,
      );
    });
  },
};

describe("admin", { concurrency: true }, () => {
  for (const [title, [store, address]] of Object.entries(stores)) {
    test(title, limit, async (t) => {
      for (const [name, run] of Object.entries(cases)) await t.test(name, () => run(store, address));
    });
  }
});

test("a listing goes through all pages", limit, async () => {
  const names = Array.from({ length: 1_100 }, (_, index) => `page/${index}`).toSorted();
  for (const [store] of [stores["built-in client"], stores.PostgreSQL]) {
    const { signal } = new AbortController();
    for (const [index, lock] of names.entries()) {
      await store.ask({ lock, request: { kind: "acquire", nonce: BigInt(index + 1), term: ttl * 1_000 }, signal });
    }
    assert.deepEqual(
      (await listed(store, "page/")).map(({ name }) => name),
      names,
    );
  }
});

test("application data in Redis is named, but not listed or deleted", limit, async () => {
  const [store] = stores["built-in client"];
  await server.cli("set", "data/string", `${"a".repeat(32)}:7`);
  await server.cli("set", "data/cached", "secret", "ex", "600");
  await server.cli("hset", "data/hash", "a", "b");
  assert.match((await status(store, "data/string")).warnings[0], /"data\/string" never expires/);
  assert.match((await status(store, "data/cached")).warnings[0], /"data\/cached" was not written by Tenure/);
  assert.deepEqual(await listed(store, "data/"), []);
  assert.equal(await breakLock(store, "data/string", 7n), false);
});

test("records do not pile up, and a renewal writes one again on Redis", limit, async () => {
  const store = redis(server.url, { prefix: "records:", ...quiet });
  const records = () => server.cli("keys", "records:*holder*");
  const [named, nonce, { signal }] = [identify(store), 1n, new AbortController()];
  const send = (kind) => named.ask({ lock: "a", request: { kind, nonce, term: ttl * 1_000 }, signal });
  await send("acquire");
  await until(records);
  await server.cli("del", await records());
  await send("renew");
  await until(records);
  await send("release");
  await until(async () => !(await records()));
  await new RedisFence(named, "resource").install(1n);

  const [database] = stores.PostgreSQL;
  for (let times = 0; times < 3; times++) await manager(database).request("pile", () => identified(database, "pile"));
  const count = "SELECT FROM tenure_v1_holder WHERE key = sha256('pile')";
  await until(async () => (await pool.query(count)).rowCount < 2);
});

test("without the table of records, locks and status work, with a warning", limit, async () => {
  const [[store], warnings] = [stores.PostgreSQL, []];
  await pool.query("DROP TABLE tenure_v1_holder");
  await new LockManager(identify(store, { onWarning: (text) => warnings.push(text) })).request(
    "bare",
    async (lease) => {
      assert.equal((await status(store, "bare")).holders[0].token, lease.token);
      await until(() => warnings.length > 0);
    },
  );
  assert.match(warnings[0], /a holder was not recorded/);
});

test("bad input and an aborted request are reported", limit, async () => {
  assert.throws(() => identify({ ask() {} }), /redis\(\) or postgres\(\)/);
  await assert.rejects(listed(redis(cluster[0].url, quiet)), /pass a cluster client/);
  for (const [store] of [stores["built-in client"], stores.PostgreSQL]) {
    await assert.rejects(breakLock(store, "a", 1), /must be a bigint/);
    await assert.rejects(status(store), /name must be a string/);
    await assert.rejects(status(store, "a", { signal: AbortSignal.abort("stop") }), (reason) => reason === "stop");
  }
});
