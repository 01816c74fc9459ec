// Each lock has its own channel on Redis. Unless a test says otherwise its waiters never poll, so a missed wake-up hangs.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";

import { Cluster, Redis } from "ioredis";
import { createClientPool, createCluster, createSentinel } from "redis";
import { createClient as createClient4 } from "redis4";
import { LockManager, redis, redlock } from "tenure";
import { breakLock } from "tenure/admin";
import { Election } from "tenure/election";

import { intercepted, quiet, sleep, until } from "./behaviour/helpers.mjs";
import { inner } from "./inner.mjs";
import { targets } from "./redis-clients.mjs";
import { tapOn } from "./redis-tap.mjs";
import { certificates, freePort, startCluster, startRedis, startSentinel } from "./servers.mjs";

const { nodeRedis } = await inner("stores/redis/node-redis");

const limit = { timeout: 120_000 };
const HOUR = 3_600_000;
const NEVER = { pollFloor: HOUR * 1_000, pollCeiling: HOUR * 1_000 };

const channelOf = (name, prefix = "") => `${prefix}__tenure:1:free:${name}`;
const channelsOn = async ({ cli }) => (await cli("pubsub", "channels", "*:free:*")).match(/.+/g)?.toSorted() ?? [];
const isSubscribed = async (server, channel) => (await channelsOn(server)).includes(channel);

/** Returns a manager that is closed after the test. */
function managerOf(t, store) {
  const locks = new LockManager(store, { ttl: HOUR });
  t.after(() => void locks.close().catch(() => {}));
  return locks;
}

function unpolled(store) {
  const copy = { ...store, polling: NEVER };
  if (!store.sharing) return copy;

  const { readers, permits } = store.sharing;
  const open = (...permit) => unpolled(permits.open(...permit));
  return { ...copy, sharing: { ...store.sharing, readers: unpolled(readers), permits: { ...permits, open } } };
}

/** Watches a lock after a first request, as a waiter does, but never acquires it. */
async function watch(t, store, lock) {
  await store.isTaken(lock, { signal: t.signal });
  const controller = new AbortController();
  const watcher = { hints: 0, leave: () => controller.abort() };
  const hint = () => watcher.hints++;
  void store.ask({ lock, request: { kind: "watch", nonce: 1n }, signal: controller.signal, hint });
  t.after(watcher.leave);
  return watcher;
}

/** Calls `free` once `wait` has subscribed and has had time to ask again, and returns the result of `wait`. */
async function woken(servers, channel, wait, free) {
  const waiting = wait();
  await until(async () => (await Promise.all(servers.map(channelsOn))).flat().includes(channel));
  await sleep(50);
  await free();
  return waiting;
}

async function assertWakes(t, servers, holder, waiter, name, prefix) {
  const lease = await managerOf(t, holder).acquire(name);
  const wait = () => managerOf(t, unpolled(waiter)).request(name, ({ token }) => token);
  const { token } = lease;
  assert.ok((await woken(servers, channelOf(name, prefix), wait, () => lease.release())) > token);
}

function ioClient(t, client) {
  t.after(() => client.disconnect());
  return client.on("error", () => {});
}

async function nodeClient(t, client) {
  await client.on("error", () => {}).connect();
  t.after(() => (client.destroy ? client.destroy() : client.disconnect()));
  return client;
}

const rootNodes = ({ host, port }) => [{ host, port }];
const sentinelClients = {
  ioredis: (t, sentinel) => ioClient(t, new Redis({ sentinels: rootNodes(sentinel), name: "main" })),
  "node-redis": (t, sentinel) =>
    nodeClient(t, createSentinel({ sentinelRootNodes: rootNodes(sentinel), name: "main" })),
};

/** Each returns a first argument for `redis()` that leads to `url`. */
const directClients = {
  ...targets,
  "node-redis 4": (t, url) => nodeClient(t, createClient4({ url })),
  "node-redis, pool": (t, url) => nodeClient(t, createClientPool({ url })),
};

/** Each returns a first argument for `redis()` that leads to `server`. */
const everyClient = {};
for (const [title, open] of Object.entries(directClients)) everyClient[title] = (t, { url }) => open(t, url);
for (const [title, open] of Object.entries(sentinelClients)) {
  everyClient[`${title}, Sentinel`] = async (t, server) => open(t, await startSentinel(server));
}

describe("wake-ups on Redis", { concurrency: 4 }, () => {
  for (const [title, open] of Object.entries(directClients)) {
    test(`${title}: the release of another lock sends a waiting process nothing`, limit, async (t) => {
      const server = await startRedis();
      const tap = await tapOn(t, server.port);
      const watcher = await watch(t, redis(await open(t, tap.url), quiet), "mine");
      await until(() => watcher.hints === 1);

      const locks = managerOf(t, redis(server.url, quiet));
      for (const name of ["other", "mine:other", "mine"]) await locks.request(name, () => {});
      await until(() => watcher.hints === 2);
      assert.match(tap.received, /message/);
      assert.doesNotMatch(tap.received, /other/);
    });

    test(`${title}: none is missed in 1,000 races of a release with a new waiter`, limit, async (t) => {
      const server = await startRedis();
      const tap = await tapOn(t, server.port);
      const holder = managerOf(t, redis(server.url, quiet));

      const afterRefusal = new Map();
      const observe = async (_, send, lock) => {
        const reply = await send();
        if (reply.kind === "busy") afterRefusal.get(lock)();
        return reply;
      };
      const waiter = managerOf(t, unpolled(intercepted(redis(await open(t, tap.url), quiet), observe)));

      /** The release follows the first refusal, or the one after the waiter has sent its SUBSCRIBE. */
      async function race(name, refusals) {
        const lease = await holder.acquire(name);
        const { promise: refused, resolve } = Promise.withResolvers();
        afterRefusal.set(name, () => {
          refusals--;
          if (refusals === 0) resolve();
        });
        await Promise.all([waiter.request(name, () => {}), refused.then(() => lease.release())]);
      }

      const lane = async (_, number) => {
        for (let round = 0; round < 100; round++) await race(`${number}:${round}`, 1 + (round % 2));
      };
      await Promise.all(Array.from({ length: 10 }, lane));
    });
  }

  for (const [title, open] of Object.entries(everyClient)) {
    test(`${title}: a subscription ends while another goes on, and can start again`, limit, async (t) => {
      const server = await startRedis();
      const store = redis(await open(t, server), { prefix: "app:", ...quiet });
      const staying = await watch(t, store, "staying");
      const leaving = await watch(t, store, "leaving");
      await until(() => staying.hints === 1 && leaving.hints === 1);

      leaving.leave();
      await until(async () => `${await channelsOn(server)}` === channelOf("staying", "app:"));
      await assertWakes(t, [server], redis(`${server.url}?prefix=app:`, quiet), store, "leaving", "app:");
      assert.equal(staying.hints, 1);

      await store.close();
      await until(async () => (await channelsOn(server)).length === 0);
    });

    test(`${title}: subscriptions do not pile up if UNSUBSCRIBE is refused`, limit, async (t) => {
      const server = await startRedis();
      await server.cli("acl", "setuser", "default", "-unsubscribe");
      const warnings = [];
      const store = redis(await open(t, server), { onWarning: (text) => warnings.push(text) });
      const staying = await watch(t, store, "staying");
      const leaving = await watch(t, store, "leaving");
      await until(() => staying.hints === 1 && leaving.hints === 1);

      leaving.leave();
      const isShared = title === "node-redis, Sentinel";
      const locks = managerOf(t, store);
      await until(async () => {
        // An acquire stands for the next poll.
        await locks.request("poll", () => {});
        return isShared ? /waiters poll.*NOPERM/.test(`${warnings}`) : staying.hints > 1;
      });

      await watch(t, store, "later");
      const expected = (isShared ? ["leaving", "staying"] : ["later", "staying"]).map((name) => channelOf(name));
      await until(async () => `${await channelsOn(server)}` === `${expected}`);
    });
  }

  test("node-redis, Sentinel: a store that leaves at once does not end another's subscription", limit, async (t) => {
    const server = await startRedis();
    const adapter = nodeRedis(await everyClient["node-redis, Sentinel"](t, server));
    const leaving = await adapter.listen({ message() {}, signal: t.signal });
    const staying = await adapter.listen({ message() {}, signal: t.signal });
    // While it connects, the client would reorder the commands.
    await staying("subscribe", "connected");

    const channel = channelOf("a");
    await Promise.all([leaving("subscribe", channel), staying("subscribe", channel), leaving("unsubscribe", channel)]);
    assert.deepEqual(await channelsOn(server), [channel]);
  });

  for (const prefix of ["", "shop:"]) {
    test(`every kind of waiter is woken under the documented ACL, with the prefix "${prefix}"`, limit, async (t) => {
      const server = await startRedis();
      const page = readFileSync(new URL("../../docs/stores/redis.md", import.meta.url), "utf8");
      for (const line of page.match(/^ACL SETUSER .*/gm)) await server.cli(...line.split(" "));
      if (prefix) await server.cli("acl", "setuser", "app", "resetkeys", "resetchannels", "~shop:*", "&shop:*");

      const open = () => redis(server.url.replace("//", "//app:password@"), { prefix, ...quiet });
      const holder = managerOf(t, open());
      const store = unpolled(open());
      const waiter = managerOf(t, store);
      const request = (options) => (name) => waiter.request(name, options, () => true);
      const release = (lease) => lease.release();

      const cases = {
        writer: { wait: request({}) },
        reader: { wait: request({ mode: "shared" }) },
        "writer behind a reader": { held: { mode: "shared" }, wait: request({}) },
        permit: { held: { limit: 1 }, wait: request({ limit: 1 }) },
        "permit behind a writer": { wait: request({ limit: 3 }) },
        slot: { held: { limit: 1, slotsOnly: true }, wait: request({ limit: 1, slotsOnly: true }) },
        "multi-lock": { wait: (name) => waiter.requestAll([name, "lock:free"], () => true) },
        candidate: { wait: (name) => new Election(store, name, { ttl: HOUR }).campaign("value", () => true) },
        broken: { wait: request({}), free: ({ name, token }) => breakLock(open(), name, token) },
      };
      for (const [kind, { held = {}, wait, free = release }] of Object.entries(cases)) {
        const name = `lock:${kind}`;
        const lease = await holder.acquire(name, held);
        const result = await woken(
          [server],
          channelOf(name, prefix),
          () => wait(name),
          () => free(lease),
        );
        assert.equal(result, true, kind);
      }
    });
  }

  test("node-redis, Sentinel: a refused SUBSCRIBE does not prevent a later one", limit, async (t) => {
    const server = await startRedis();
    const adapter = nodeRedis(await everyClient["node-redis, Sentinel"](t, server));
    const controller = new AbortController();
    const refused = await adapter.listen({ message() {}, signal: controller.signal });
    await refused("subscribe", "connected");
    await refused("unsubscribe", "connected");
    await server.cli("acl", "setuser", "default", "-subscribe", "-unsubscribe");
    await assert.rejects(refused("subscribe", channelOf("a")), /NOPERM/);
    controller.abort();

    const later = await adapter.listen({ message() {}, signal: t.signal });
    // This is answered after any command that the abort has sent for the channel.
    await assert.rejects(later("subscribe", channelOf("a")), /NOPERM/);
    await server.cli("acl", "setuser", "default", "+subscribe");
    await later("subscribe", channelOf("a"));
    assert.deepEqual(await channelsOn(server), [channelOf("a")]);
  });

  test("a waiter is still woken after the application's connection was replaced", limit, async (t) => {
    const server = await startRedis();
    const client = ioClient(t, new Redis(server.url));
    const watcher = await watch(t, redis(client, quiet), "a");
    await until(() => watcher.hints === 1);

    await server.cli("client", "kill", "id", String(await client.client("id")));
    await until(() => watcher.hints === 2);
    await managerOf(t, redis(server.url, quiet)).request("a", () => {});
    await until(() => watcher.hints === 3);
  });

  test("a waiter is woken over TLS", limit, async (t) => {
    const { paths, pem } = await certificates();
    const port = await freePort();
    const files = { "tls-cert-file": paths.cert, "tls-key-file": paths.key, "tls-ca-cert-file": paths.ca };
    const server = await startRedis({ "tls-port": port, ...files });
    const waiter = redis(`rediss://127.0.0.1:${port}`, { tls: pem, ...quiet });
    await assertWakes(t, [server], redis(server.url, quiet), waiter, "a");
  });

  test("a waiter is woken by a RedLock with a prefix", limit, async (t) => {
    const servers = await Promise.all([1, 2, 3].map(() => startRedis()));
    const urls = servers.map(({ url }) => url);
    const store = redlock(urls, { prefix: "app:", ...quiet });
    let hints = 0;
    store.quorum.watch("a", () => hints++, t.signal);
    await until(() => hints === 3);
    for (const server of servers) assert.deepEqual(await channelsOn(server), [channelOf("a", "app:")]);

    await managerOf(t, store).request("a", () => {});
    await until(() => hints > 3);
  });

  test("waiters are woken by each node of a cluster", limit, async (t) => {
    const nodes = await startCluster();
    const [{ url }] = nodes;
    const clients = [
      url,
      ioClient(t, new Cluster([url])),
      await nodeClient(t, createCluster({ rootNodes: [{ url }] })),
    ];
    for (const [number, client] of clients.entries()) {
      const store = redis(client, quiet);
      // The slot of `b` is in the first half, and that of `a` in the second.
      for (const tag of ["a", "b"]) await assertWakes(t, nodes, redis(url, quiet), store, `{${tag}}${number}`);
    }
  });

  for (const [title, open] of Object.entries(sentinelClients)) {
    test(`${title}: after a Sentinel failover, a waiter asks again and is woken`, limit, async (t) => {
      const primary = await startRedis({ "repl-diskless-sync-delay": 0 });
      const replica = await startRedis({ replicaof: `${primary.host} ${primary.port}` });
      await until(async () => /master_link_status:up/.test(await replica.cli("info", "replication")));
      const sentinel = await startSentinel(primary);
      // Sentinel then cannot demote the old primary, which would disconnect its subscribers.
      await primary.cli("acl", "setuser", "default", "-slaveof", "-replicaof");

      const store = redis(await open(t, sentinel), quiet);
      const locks = managerOf(t, store);
      // The failover may lose a release, so no name is used twice.
      const poll = () => locks.request(randomUUID(), () => {});
      const watcher = await watch(t, store, "a");
      await until(() => watcher.hints > 0);
      // The client must hear the Sentinel announce the failover.
      await until(async () => / p?sub=[1-9]/.test(await sentinel.cli("client", "list")));

      watcher.hints = 0;
      await until(async () => (await sentinel.cli("sentinel", "failover", "main")) === "OK");
      await until(async () => {
        await poll();
        return watcher.hints > 0 && isSubscribed(replica, channelOf("a"));
      });

      const holder = managerOf(t, redis(replica.url, quiet));
      watcher.hints = 0;
      await until(async () => {
        await holder.request("a", () => {});
        await poll();
        // Another change of the topology could explain a few.
        return watcher.hints > 20;
      });
    });
  }

  test("a refused PUBLISH fails no release, and a waiter that polls gets the lock", limit, async (t) => {
    const server = await startRedis();
    await server.cli("acl", "setuser", "default", "-publish");
    const holder = managerOf(t, redis(server.url, quiet));
    const waiter = managerOf(t, redis(server.url, quiet));

    for (const [name, options] of Object.entries({ writer: {}, reader: { mode: "shared" }, permit: { limit: 2 } })) {
      const lease = await holder.acquire(name, options);
      const wait = () => waiter.request(name, () => true);
      const release = async () => assert.ok(await lease.release(), name);
      assert.ok(await woken([server], channelOf(name), wait, release));
    }
    assert.match(await server.cli("acl", "log"), /publish/);
  });
});
