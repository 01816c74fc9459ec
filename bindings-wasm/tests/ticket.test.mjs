// `tenure/ticket` on real servers, and against the command `tenure` in both directions.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { env } from "node:process";
import { after, describe, test } from "node:test";
import { inspect } from "node:util";

import { Cluster, Redis } from "ioredis";
import pg from "pg";
import connect from "postgres";
import { createClient } from "redis";
import { Election } from "tenure/election";
import { breakLock, identify, status } from "tenure/admin";
import { memory } from "tenure/memory";
import { postgres } from "tenure/postgres";
import { LockManager, StoreError, redis } from "tenure/redis";
import { redlock } from "tenure/redlock";
import { Ticket, detach, extend, release } from "tenure/ticket";

import { deferred, intercepted, quiet, until } from "./behaviour/helpers.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";

// Hooks run in order, and the clients must close before their servers.
after(() => Promise.all([pool.end(), sql.end(), ioClient.disconnect(), nodeClient.destroy()]));
const { startCluster, startPostgres, startRedis } = await import("./servers.mjs");

const [database, cluster, server] = await Promise.all([startPostgres(), startCluster(), startRedis()]);
const pool = new pg.Pool({ connectionString: database.url });
const sql = connect(database.url);
await postgres(pool).init();
const ioClient = new Cluster([cluster[0].url], { keyPrefix: "c:" });
const nodeClient = await createClient({ url: `${server.url}/2` }).connect();
const rest = await bridge(server.port);

const limit = { timeout: 120_000 };
const ttl = 600_000;
const ended = { name: "LeaseLostError", reason: "gone" };
const manager = (store) => new LockManager(store, { ttl });
const isFree = (store, name) => manager(store).request(name, { ifAvailable: true }, Boolean);

/** Each store, and its address for the command. */
const stores = {
  "built-in client": [redis(server.url, quiet), server.url],
  "node-redis, fair": [
    redis(nodeClient, { prefix: "a:", queue: "fair", ...quiet }),
    `${server.url}/2?prefix=a:&queue=fair`,
  ],
  REST: [redis(rest, { token: TOKEN, prefix: "b:", ...quiet }), `${server.url}?prefix=b:`],
  "ioredis, Cluster": [redis(ioClient, quiet), `${cluster[0].url}?prefix=c:`],
  pg: [postgres(pool, quiet), database.url],
  "postgres.js": [postgres(sql, quiet), database.url],
  memory: [memory()],
};

/** Runs the command, and returns its exit code and output. */
function command(address, ticket, ...args) {
  const variables = { ...env, TENURE_STORE: address, ...(ticket && { TENURE_TICKET: ticket.expose() }) };
  return new Promise((resolve) =>
    execFile(env.TENURE_PROGRAM, args, { env: variables }, (error, output) => resolve([error?.code ?? 0, output])),
  );
}

for (const [kind, [store, address]] of Object.entries(stores)) {
  describe(kind, () => {
    test("a lease outlives its block, is never shortened, and its release lets a waiter in", limit, async () => {
      const [name, locks] = [`${kind} handed`, manager(store)];
      const [lease, text] = await locks.request(name, async (held) => [held, (await detach(held)).expose()]);
      assert.throws(() => lease.check(), { name: "LeaseLostError", reason: "released" });
      assert.deepEqual([await lease.release(), (await locks.query()).held], [false, []]);
      assert.equal(await isFree(store, name), false);

      const left = await extend(store, ` ${text}\n`, { ttl: 2 * ttl });
      assert.ok(left > ttl && left < 2 * ttl, `${left} ms`);
      assert.ok((await extend(locks, text, { ttl: 1 })) > ttl);
      const waiting = locks.acquire(name);
      assert.equal(await release(store, text), true);
      const next = await waiting;
      assert.ok(next.token > new Ticket(text).token);

      await assert.rejects(extend(store, text), ended);
      assert.equal(await release(store, text), false);
      assert.equal(await next.release(), true);
    });

    if (!address) return;
    test("the command takes its tickets, and it takes the command's", limit, async () => {
      const name = `${kind} shared ü`;
      const ours = await detach(await manager(store).acquire(name));
      const [code, output] = await command(address, ours, "extend", "--json");
      assert.deepEqual([code, JSON.parse(output).name, `${JSON.parse(output).token}`], [0, name, `${ours.token}`]);
      assert.equal((await command(address, ours, "release"))[0], 0);

      const theirs = new Ticket((await command(address, undefined, "acquire", "--ttl", "10m", name))[1]);
      assert.ok(theirs.name === name && theirs.token > ours.token);
      assert.ok((await extend(store, theirs)) > ttl / 2);
      assert.equal(await release(store, theirs), true);
      assert.equal(await isFree(store, name), true);
    });
  });
}

test("an expired lease is not revived", limit, async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const store = memory();
  const ticket = await detach(await manager(store).acquire("a"));
  t.mock.timers.tick(ttl + 1);
  await assert.rejects(extend(store, ticket), ended);
  assert.equal(await isFree(store, "a"), true);
});

test("another store refuses the ticket", limit, async (t) => {
  const store = redis(server.url, quiet);
  const ticket = await detach(await manager(store).acquire("foreign"));
  const client = new Redis(`${server.url}/1`);
  t.after(() => client.disconnect());
  await client.ping();
  const elsewhere = (await startRedis()).url;
  const targets = [`${server.url}/1`, `${server.url}?prefix=x:`, client, nodeClient, elsewhere];
  for (const other of [...targets.map((target) => redis(target, quiet)), postgres(pool, quiet), memory()]) {
    for (const use of [extend, release]) await assert.rejects(use(other, ticket), /TypeError.*from another store/);
  }
  await assert.rejects(extend(memory(), await detach(await manager(memory()).acquire("a"))), /another store/);
  assert.equal(await release(store, ticket), true);
});

test("only a plain exclusive lock on a store with tickets is detached, and the others stay held", limit, async () => {
  const locks = manager(memory());
  const nodes = await Promise.all([startRedis(), startRedis(), startRedis()]);
  const urls = nodes.map(({ url }) => url);
  const refuses = async (lease, message) => {
    await assert.rejects(detach(lease), { name: "NotSupportedError", message });
    assert.equal(await lease.release(), true);
  };
  await refuses(await locks.acquire("a", { mode: "shared" }), /a reader/);
  await refuses(await locks.acquire("b", { limit: 2 }), /a permit/);
  await refuses(await locks.acquireAll(["c", "d"]), /several locks/);
  await refuses(await locks.acquire("e", { atMost: ttl }), /atMost/);
  await refuses(await locks.acquire("f", { oncePer: ttl }), /period/);
  await refuses(await manager(redlock(urls, quiet)).acquire("g"), /does not support tickets/);
  await new Election(memory(), "h").campaign("me", (leadership) => assert.rejects(detach(leadership), /leadership/));
});

for (const outcome of ["answered", "lost"]) {
  test(`detach waits for a renewal in flight, which is ${outcome}`, limit, async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
    const [renewal, sent] = [deferred(), []];
    const store = intercepted(memory(), async ({ kind }, send) => {
      sent.push(kind);
      if (kind === "renew" && (await renewal.promise) === "lost") throw new StoreError({ kind: "unknown" }, "lost");
      return send();
    });
    const lease = await new LockManager(store, { ttl: 30_000, onError() {} }).acquire("a");
    while (!sent.includes("renew")) t.mock.timers.tick(100);
    const detaching = detach(lease);
    assert.equal(await Promise.race([detaching, new Promise((resolve) => setImmediate(resolve, "waits"))]), "waits");
    renewal.resolve(outcome);
    if (outcome === "lost") {
      await assert.rejects(detaching, { name: "StoreError", kind: "unreachable" });
      return assert.equal(await lease.release(), true);
    }
    assert.equal((await detaching).token, 1n);
    t.mock.timers.tick(60_000);
    assert.deepEqual(sent, ["acquire", "renew"]);
  });
}

test("a request that fails is retried", limit, async () => {
  const store = redis(server.url, quiet);
  const ticket = await detach(await manager(store).acquire("retried"));
  let failures = 0;
  const failing = intercepted(store, (_, send) => {
    return failures++ === 0 ? Promise.reject(new StoreError({ kind: "notSent" }, "down")) : send();
  });
  assert.equal(await release(failing, ticket), true);
  await until(() => isFree(store, "retried"));
});

test("a request that times out gets a second attempt", limit, async () => {
  const store = memory();
  const ticket = await detach(await manager(store).acquire("silent"));
  let attempts = 0;
  const timeOut = (_, reject) => setTimeout(reject, 6_000, new StoreError({ kind: "unknown" }, "silent"));
  const silent = intercepted(store, (_, send) => (attempts++ === 0 ? new Promise(timeOut) : send()));
  assert.equal(await release(silent, ticket), true);
});

test("the holder of a detached lease is no process", limit, async () => {
  for (const [store, address] of [stores["built-in client"], stores.pg]) {
    await detach(await manager(identify(store, { label: "step" })).acquire("named"));
    const [{ pid, label }] = (await status(store, "named")).holders;
    assert.deepEqual([pid, label], [undefined, "step"]);
    assert.match((await command(address, undefined, "status", "named"))[1], /^held by a ticket/);
  }
});

test("a ticket's text is not shown, and bad input is refused", limit, async () => {
  const store = memory();
  const ticket = await detach(await manager(store).acquire("secret"));
  const text = ticket.expose();
  assert.ok(![`${ticket}`, inspect(ticket, { showHidden: true })].some((shown) => shown.includes(text.slice(8, 28))));
  const refused = (message) => (error) => message.test(error) && !inspect(error).includes(text.slice(8, 28));
  assert.throws(() => new Ticket(text.slice(0, -3)), refused(/TypeError.*truncated/));
  await assert.rejects(release(store, text.slice(1)), refused(/TypeError.*not a ticket/));
  await assert.rejects(extend(store, undefined), TypeError);
  await assert.rejects(extend(store, ticket, 1_000), /write \{ ttl/);
  await assert.rejects(extend(server.url, ticket), /expected a store/);
  for (const bad of [0, -1, NaN, Infinity]) await assert.rejects(extend(store, ticket, { ttl: bad }), RangeError);
});

test("a closed store refuses tickets and administration, although its client is open", limit, async () => {
  const store = postgres(pool, quiet);
  const ticket = await detach(await manager(store).acquire("closed"));
  await store.close();
  for (const use of [extend, release]) await assert.rejects(use(store, ticket), /was closed/);
  await assert.rejects(status(store, "closed"), /was closed/);
  await assert.rejects(breakLock(store, "closed", ticket.token), /was closed/);
  assert.equal(await release(postgres(pool, quiet), ticket), true);
});

test("tickets and tenure/admin work on a store from the CommonJS build", limit, async () => {
  const other = createRequire(import.meta.url)("tenure");
  for (const store of [other.redis(server.url, quiet), other.postgres({ query: pool.query.bind(pool) }, quiet)]) {
    const ticket = await detach(await manager(store).acquire("builds"));
    assert.equal((await status(store, "builds")).held, true);
    assert.equal(await release(store, ticket), true);
    await store.close();
  }
});

test("a manager's subclass may have its own store and lifetime", async () => {
  class Locks extends LockManager {
    constructor(store) {
      super(store);
      this.store = this.lifetime = "its own";
    }
  }
  const locks = new Locks(memory());
  assert.equal(await release(locks, await detach(await locks.acquire("a"))), true);
  await locks.close();
});
