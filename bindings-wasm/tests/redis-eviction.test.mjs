// A Redis that evicts held locks at its memory limit starts no lease.
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { Cluster } from "ioredis";
import { LockManager, redis, redlock } from "tenure";
import { breakLock, status } from "tenure/admin";
import { Election } from "tenure/election";

import { quiet, until } from "./behaviour/helpers.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { clients, targets } from "./redis-clients.mjs";
import { startCluster, startRedis } from "./servers.mjs";

const limit = { timeout: 60_000 };
const EVICTING = { "maxmemory-policy": "volatile-lru", maxmemory: "100mb" };
const IN_URL = /separate server.*noeviction.*add allow_eviction=true$/;
const AS_OPTION = /separate server.*noeviction.*pass `allowEviction: true` to redis\(\)$/;

const take = (store, options = {}) => new LockManager(store, quiet).request("a", options, (lease) => lease.token);
const startEvicting = ({ cli }) => cli("config", "set", ...Object.entries(EVICTING).flat());

/** The caller waits without a limit, so only a refusal that is not retried ends the call. */
async function assertRefused(waiting, message) {
  const { cause } = await waiting.then(assert.fail, (error) => error);
  assert.deepEqual([cause.kind, cause.failure.permanent], ["unsafe_settings", true]);
  assert.match(cause.message, message);
}

describe("eviction of held locks", { concurrency: 4 }, () => {
  test("every kind of lease is refused, until the policy or the limit is gone", limit, async () => {
    const { url, cli } = await startRedis(EVICTING);
    const store = redis(url, quiet);
    for (const options of [{}, { mode: "shared" }, { limit: 2 }]) await assertRefused(take(store, options), IN_URL);
    await assertRefused(take(`${url}?queue=fair`), IN_URL);
    await assertRefused(new Election(store, "a").campaign("me", assert.fail), IN_URL);
    assert.equal(await cli("dbsize"), "0");

    await cli("config", "set", "maxmemory", "0");
    assert.ok(await take(store));
  });

  test("the option accepts volatile-*, and never allkeys-*", limit, async () => {
    const { url, cli } = await startRedis(EVICTING);
    const warnings = [];
    assert.ok(await take(redis(`${url}?allow_eviction=true`, { onWarning: (text) => warnings.push(text) })));
    assert.match(`${warnings}`, /volatile-lru/);
    await assertRefused(take(`${url}?allow_eviction=false`), IN_URL);
    assert.throws(() => redis(`${url}?allow_eviction=maybe`), /write allow_eviction=true/);
    assert.throws(() => redis(url, { allowEviction: "true" }), /must be true or false/);

    await cli("config", "set", "maxmemory-policy", "allkeys-lru");
    await assertRefused(take(`${url}?allow_eviction=true`), /allkeys-lru/);
  });

  for (const [title, open] of Object.entries(clients)) {
    test(`${title}: the option is an argument, or in the client's URL`, limit, async (t) => {
      const { url } = await startRedis(EVICTING);
      const client = open(t, url);
      await assertRefused(take(redis(client, quiet)), AS_OPTION);
      assert.ok(await take(redis(client, { allowEviction: true, ...quiet })));
      assert.ok(await take(redis(open(t, `${url}?allow_eviction=true`), quiet)));
    });
  }

  for (const [title, open] of Object.entries(targets)) {
    test(`${title}: after a reconnection finds the policy, holders and operators go on`, limit, async (t) => {
      const server = await startRedis();
      const store = redis(open(t, server.url), quiet);
      const locks = new LockManager(store, { ttl: 600_000, onError() {} });
      const [kept, broken] = [await locks.acquire("kept"), await locks.acquire("broken")];

      await startEvicting(server);
      await server.cli("pexpire", "kept", "100000");
      await server.cli("client", "kill", "type", "normal");
      await until(async () => (await server.cli("pttl", "kept")) > 100_000);

      await assertRefused(take(store), /volatile-\*/);
      assert.equal((await status(store, "kept")).holders[0].token, kept.token);
      assert.equal(await breakLock(store, "broken", broken.token), true);
      await kept.release();
      assert.equal(await server.cli("exists", "kept"), "0");
      await store.close();
    });
  }

  test("stores of a REST API do not share the acceptance", limit, async () => {
    const rest = await bridge((await startRedis(EVICTING)).port);
    const open = (options) => redis(rest, { token: TOKEN, ...quiet, ...options });
    assert.ok(await take(open({ allowEviction: true })));

    await status(open(), "a");
    await assertRefused(take(open()), AS_OPTION);
  });

  test("one node of a cluster is enough", limit, async (t) => {
    const nodes = await startCluster();
    // It has the slot of `a`.
    await startEvicting(nodes[1]);
    const client = new Cluster([nodes[0].url]).on("error", () => {});
    t.after(() => client.disconnect());

    await assertRefused(take(redis(client, quiet)), AS_OPTION);
    await assertRefused(take(nodes[0].url), IN_URL);
    assert.ok(await take(redis(client, { allowEviction: true, ...quiet })));
  });

  test("a RedLock is not formed with such a node, and later they do not vote", limit, async () => {
    const servers = await Promise.all([EVICTING, {}, {}].map((settings) => startRedis(settings)));
    const urls = servers.map(({ url }) => url);
    await assertRefused(take(redlock(urls, quiet)), IN_URL);
    assert.ok(await take(redlock(urls, { allowEviction: true, ...quiet })));

    await servers[0].cli("config", "set", "maxmemory", "0");
    const store = redlock(urls, quiet);
    assert.ok(await take(store));
    for (const server of servers) {
      await startEvicting(server);
      await server.cli("client", "kill", "type", "normal");
    }
    await assertRefused(take(store), IN_URL);
  });
});
