// The kinds of Redis's tokens, and the options in the URL of a user's client.
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { Cluster } from "ioredis";
import { createClientPool, createCluster } from "redis";
import { LockManager, RedisFence, redis, redlock } from "tenure";
import { status } from "tenure/admin";

import { quiet } from "./behaviour/helpers.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { clients, targets } from "./redis-clients.mjs";
import { startCluster, startRedis } from "./servers.mjs";

const limit = { timeout: 60_000 };
const take = (store, options = {}) => new LockManager(store, quiet).request("a", options, (lease) => lease.token);
const refusal = (store) => take(store).then(assert.fail, (error) => error.cause);

/** The start of 2020 in microseconds. */
const CLOCK_FLOOR = 1_577_836_800_000_000n;

async function connected(t, client) {
  await client.on("error", () => {}).connect();
  t.after(() => client.destroy());
  return client;
}

describe("Redis's tokens", { concurrency: 4 }, () => {
  const ways = {
    ...Object.fromEntries(Object.entries(targets).map(([title, open]) => [title, (t, { url }) => open(t, url)])),
    REST: (_, { port }) => bridge(port),
  };
  for (const [title, open] of Object.entries(ways)) {
    test(`${title}: tokens keep rising after a loss of data, unless they count`, limit, async (t) => {
      const server = await startRedis();
      const target = await open(t, server);
      const store = (options) => redis(target, { token: TOKEN, ...quiet, ...options });

      let last = CLOCK_FLOOR;
      for (const options of [{}, { tokens: "clock" }, { queue: "fair" }]) {
        const token = await take(store(options));
        assert.ok(token > last, `${token} follows ${last}`);
        assert.equal(await server.cli("get", "__tenure:1:token"), `${token}`);
        last = token;
        await server.cli("flushall");
      }

      const counting = store({ tokens: "counter" });
      assert.deepEqual([await take(counting), await take(counting)], [1n, 2n]);
    });
  }

  test("a clock token is exact in a status, a fence and its error", limit, async () => {
    const { url, cli } = await startRedis();
    const store = redis(url, quiet);
    const { token } = await new LockManager(store).acquire("a");
    assert.ok(token > CLOCK_FLOOR);
    assert.equal((await cli("get", "a")).split(":")[1], `${token}`);
    assert.equal((await status(store, "a")).holders[0].token, token);

    const fence = new RedisFence(store, "a");
    await fence.install(token);
    const error = await fence.install(token - 1n).then(assert.fail, (stale) => stale);
    assert.match(error.message, new RegExp(`^stale token ${token - 1n}: ${token} is installed`));
    assert.doesNotMatch(error.message, /tokens=clock/);
    await store.close();
  });

  test("a server that denies TIME is refused with both remedies", limit, async () => {
    const { url, cli } = await startRedis();
    await cli("acl", "setuser", "default", "-time");

    const { kind, code, message, failure } = await refusal(url);
    assert.deepEqual([kind, code, failure.permanent], ["permission", "TENURETIME", true]);
    assert.match(message, /TIME.*allow \+time.*tokens=counter/);
    assert.equal(await take(`${url}?tokens=counter`), 1n);
  });

  test("a RedLock counts, and refuses an explicit clock", limit, async () => {
    const urls = (await Promise.all([1, 2, 3].map(() => startRedis()))).map(({ url }) => url);
    assert.ok((await take(redlock(urls, quiet))) < CLOCK_FLOOR);
    assert.throws(() => redlock(urls, { tokens: "clock" }), /its own counters/);
  });
});

describe("the URL of a user's client", { concurrency: 4 }, () => {
  for (const [title, open] of Object.entries(clients)) {
    test(`${title}: its tokens are honoured, and its prefix must be repeated`, limit, async (t) => {
      const { url, cli } = await startRedis();
      const counting = open(t, `${url}?tokens=counter`);
      assert.equal(await take(redis(counting, quiet)), 1n);
      assert.throws(() => redis(counting, { tokens: "clock" }), /`tokens` contradicts the URL/);
      assert.throws(() => redis(open(t, `${url}?tokens=count`)), /write tokens=counter/);

      const prefixed = open(t, `${url}?prefix=app:`);
      for (const prefix of [undefined, "other:"]) {
        assert.throws(() => redis(prefixed, { prefix }), { name: "TypeError", message: /`prefix`.*remove it/ });
      }
      const token = await take(redis(prefixed, { prefix: "app:", ...quiet }));
      assert.equal(await cli("get", "app:__tenure:1:token"), `${token}`);
    });
  }

  test("ioredis's keyPrefix needs no option", limit, async (t) => {
    const { url, cli } = await startRedis();
    const token = await take(redis(clients.ioredis(t, `${url}?keyPrefix=app:`), quiet));
    assert.equal(await cli("get", "app:__tenure:1:token"), `${token}`);
  });

  test("a pool's is read before the first lock", limit, async (t) => {
    const { url } = await startRedis();
    const pool = (query) => connected(t, createClientPool({ url: `${url}?${query}` }));
    assert.equal(await take(redis(await pool("tokens=counter"), quiet)), 1n);

    const prefixed = await pool("prefix=app:");
    const { kind, message } = await refusal(redis(prefixed, quiet));
    assert.equal(kind, "invalid_address");
    assert.match(message, /`prefix`.*remove it/);
    assert.ok(await take(redis(prefixed, { prefix: "app:", ...quiet })));
  });

  test("a cluster's is that of a first node", limit, async (t) => {
    const [{ url }] = await startCluster();
    const ioredis = new Cluster([`${url}?tokens=counter`]).on("error", () => {});
    t.after(() => ioredis.disconnect());
    const nodeRedis = await connected(t, createCluster({ rootNodes: [{ url: `${url}?tokens=counter` }] }));

    assert.deepEqual([await take(redis(ioredis, quiet)), await take(redis(nodeRedis, quiet))], [1n, 2n]);
  });
});
