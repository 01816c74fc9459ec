// A Redis that has restarted grants no lock that it may have forgotten.
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { LockManager, redis, redlock } from "tenure";
import { status } from "tenure/admin";
import { Election } from "tenure/election";

import { deferred, quiet, until } from "./behaviour/helpers.mjs";
import { linkTo } from "./link.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { clients, targets } from "./redis-clients.mjs";
import { folder, startCluster, startRedis } from "./servers.mjs";

const limit = { timeout: 120_000 };
const RUN_KEY = "__tenure:1:run";
const HELD_BACK = /the server has restarted/;
const ACQUIRE = { kind: "acquire", nonce: 1n, term: 600e6, block: false };

/** No planned renewal falls into a test. */
const LONG = { ttl: 3_600_000, onError() {} };

const manager = (store) => new LockManager(store, { ...quiet, ...LONG });
const tryOnce = (store, options) => manager(store).request("a", { ifAvailable: true, ...options }, (lease) => lease);
const isMarked = async ({ cli }) => (await cli("get", RUN_KEY)).endsWith(" restarted");
const uptime = async ({ cli }) => Number(/uptime_in_seconds:(\d+)/.exec(await cli("info", "server"))[1]);

/** Starts a server whose `crash` kills it, and starts it again from what it has saved. */
async function startCrashing(settings = {}) {
  const lasting = { dir: folder(), ...settings };
  const server = await startRedis(lasting);
  let { stop } = server;
  const crash = async () => {
    await stop();
    ({ stop } = await startRedis(lasting, server.port));
  };
  return { ...server, crash };
}

/** Returns a server that has come back from a snapshot, which an earlier client's check has left its run in. */
async function startRestarted(settings) {
  const server = await startCrashing(settings);
  await tryOnce(server.url);
  await server.cli("save");
  await server.crash();
  return server;
}

async function assertHeldBack(attempt) {
  const { name, reason, cause } = await attempt.then(assert.fail, (error) => error);
  assert.deepEqual([name, reason, cause.kind], ["LeaseDeniedError", "failed", "unreachable"]);
  assert.match(cause.message, HELD_BACK);
}

describe("a restart of Redis", { concurrency: 4 }, () => {
  test("a new server holds nothing back, and a connection checks once", limit, async () => {
    const server = await startRedis();
    const store = redis(server.url, quiet);
    await status(store, "a");
    await status(store, "a");
    assert.equal(await server.cli("dbsize"), "0");

    await Promise.all(["b", "c"].map((name) => manager(store).request(name, () => {})));
    assert.ok(await tryOnce(store));
    assert.ok((await server.cli("info", "server")).includes(`run_id:${await server.cli("get", RUN_KEY)}\r`));
    // The self-check, the restart check, and the line above.
    assert.match(await server.cli("info", "commandstats"), /cmdstat_info:calls=3,/);
  });

  for (const hasSnapshot of [true, false]) {
    for (const [title, open] of Object.entries(targets)) {
      const data = hasSnapshot ? "with a snapshot" : "without a snapshot";
      test(`${title}, ${data}: the holder learns of its loss, and each TTL has its own wait`, limit, async (t) => {
        const server = await startCrashing();
        const store = redis(open(t, server.url), quiet);
        await tryOnce(store);
        if (hasSnapshot) await server.cli("save");
        const holder = await manager(store).acquire("a");
        const { token } = holder;

        await server.crash();
        await until(() => holder.signal.aborted);
        assert.equal(holder.signal.reason.reason, "gone");
        assert.ok(await isMarked(server));

        const newcomer = redis(open(t, server.url), quiet);
        const short = await manager(newcomer).request("other", { ttl: 3_000 }, (lease) => lease.token);
        assert.ok((await uptime(server)) >= 3);
        assert.ok(short > token);
        for (const one of [store, newcomer, redis(server.url, quiet)]) await assertHeldBack(tryOnce(one));
      });
    }
  }

  test("no kind of try is sent, or ends as if the lock were held", limit, async () => {
    const { url, cli } = await startRestarted();
    const counter = await cli("get", "__tenure:1:token");

    for (const options of [{}, { mode: "shared" }, { limit: 2 }]) await assertHeldBack(tryOnce(url, options));
    await assertHeldBack(tryOnce(`${url}?queue=fair`));
    await assertHeldBack(tryOnce(url, { oncePer: 86_400_000 }));
    assert.equal(await cli("get", "__tenure:1:token"), counter);
  });

  for (const query of ["", "?queue=fair"]) {
    test(`a wait goes on, and says why${query && " in a fair queue"}`, limit, async () => {
      const { url, cli } = await startRestarted();
      const [warnings, errors, giveUp] = [[], [], new AbortController()];
      const store = redis(url + query, { onWarning: (text) => warnings.push(text) });
      const options = { signal: giveUp.signal, onError: (error) => errors.push(error) };
      const waiting = manager(store).request("a", options, assert.fail);

      await until(() => errors.length > 0);
      assert.match(errors[0].message, HELD_BACK);
      assert.match(`${warnings}`, HELD_BACK);
      assert.equal(await cli("exists", "a"), "0");
      giveUp.abort();
      await assert.rejects(waiting, { name: "AbortError" });
    });
  }

  test("leases that the snapshot has are renewed at once, and released", limit, async () => {
    const server = await startCrashing();
    const store = redis(server.url, quiet);
    const lease = await manager(store).acquire("a");
    await server.cli("pexpire", "a", "600000");
    await server.cli("save");

    await server.crash();
    await until(async () => (await server.cli("pttl", "a")) > 600_000);
    await lease.release();
    assert.equal(await server.cli("exists", "a"), "0");
    await assertHeldBack(tryOnce(store));
  });

  test("readers, permits, fair holders and leaders learn of their loss too", limit, async () => {
    const server = await startCrashing();
    const store = redis(server.url, quiet);
    const elected = deferred();
    const lead = ({ signal }) => {
      elected.resolve({ signal });
      return new Promise((resolve) => signal.addEventListener("abort", resolve));
    };
    const campaign = new Election(store, "leader", LONG).campaign("me", lead).catch((error) => error);
    const holders = [
      await manager(store).acquire("reader", { mode: "shared" }),
      await manager(store).acquire("permit", { limit: 2 }),
      await manager(`${server.url}?queue=fair`).acquire("fair"),
      await elected.promise,
    ];

    await server.crash();
    await until(() => holders.every(({ signal }) => signal.aborted));
    assert.equal((await campaign).name, "LeaseLostError");
  });

  test("a client that only read the old server's settings marks an empty one", limit, async () => {
    const server = await startCrashing();
    const store = redis(server.url, quiet);
    await status(store, "a");

    await server.crash();
    await until(() => status(store, "a").catch(() => {}));
    assert.ok(await isMarked(server));
    await assertHeldBack(tryOnce(server.url));
  });

  test("an acquire that ioredis sends again to the restarted server is not taken for a grant", limit, async (t) => {
    const server = await startCrashing();
    const client = clients.ioredis(t, server.url, { retryStrategy: () => 600_000 });
    const store = redis(client, quiet);
    const acquire = (on, lock) => on.ask({ lock, request: ACQUIRE, signal: t.signal });
    await acquire(store, "first");

    await server.cli("client", "pause", "600000", "write");
    const rejected = assert.rejects(acquire(store, "a"), { failure: { kind: "unknown" }, message: /reconnected/ });
    await until(async () => /blocked_clients:1/.test(await server.cli("info", "clients")));
    await server.crash();
    // This loads the script. To a new client of another database, the server looks new.
    await acquire(redis(`${server.url}/1`, quiet), "other");
    await client.connect();

    await rejected;
    assert.equal(await server.cli("exists", "a"), "1");
    await assert.rejects(acquire(store, "a"), HELD_BACK);
  });

  test("a server that keeps every write holds nothing back", limit, async () => {
    const server = await startRestarted({ appendonly: "yes", appendfsync: "always" });
    assert.ok(await tryOnce(server.url));
    assert.ok(await isMarked(server));
  });

  test("a check that fails for now is repeated, and one that is denied is skipped", limit, async (t) => {
    const server = await startRestarted();
    const client = clients.ioredis(t, server.url);
    const call = client.call.bind(client);
    const loading = t.mock.method(client, "call", (name, args) =>
      args.includes(RUN_KEY) ? Promise.reject(new Error("LOADING Redis is loading the dataset")) : call(name, args),
    );
    const store = redis(client, quiet);
    const { cause } = await tryOnce(store).then(assert.fail, (error) => error);
    assert.deepEqual([cause.code, cause.failure.kind], ["LOADING", "notSent"]);
    loading.mock.restore();
    await assertHeldBack(tryOnce(store));

    await server.cli("acl", "setuser", "blind", "on", ">secret", "~*", "+@all", "-info");
    await server.cli(
      "acl",
      "setuser",
      "narrow",
      "on",
      ">secret",
      "~a",
      "~__tenure:1:[^r]*",
      "~__tenure:1:re*",
      "+@all",
    );
    for (const user of ["blind", "narrow"]) assert.ok(await tryOnce(server.url.replace("//", `//${user}:secret@`)));
  });

  test("a connection that is silent at the check is replaced", limit, async (t) => {
    const link = await linkTo(t, (await startRedis()).port);
    const store = redis(`redis://${link.host}?connect_timeout=0`, quiet);
    await status(store, "a");

    link.forget();
    const acquire = (signal) => store.ask({ lock: "a", request: ACQUIRE, signal });
    await assert.rejects(acquire(AbortSignal.timeout(50)), { failure: { kind: "notSent" } });
    assert.equal((await acquire(t.signal)).kind, "granted");
  });

  test("REST, RedLock and clusters are not checked", limit, async () => {
    const servers = await Promise.all([1, 2, 3].map(() => startRestarted()));
    const cluster = await startCluster();
    const urls = servers.map(({ url }) => url);
    const rest = redis(await bridge(servers[0].port), { token: TOKEN, ...quiet });
    for (const store of [rest, redlock(urls, quiet), cluster[0].url]) assert.ok(await tryOnce(store));

    for (const server of servers) assert.equal(await isMarked(server), false);
    for (const { cli } of cluster) assert.equal(await cli("keys", RUN_KEY), "");
  });
});
