// What the work and the caller learn when a lease is released.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { describe, test } from "node:test";

import { Cluster, Redis } from "ioredis";
import { createSentinel } from "redis";
import { LockManager, etcd, redis, redlock } from "tenure";
import { Election } from "tenure/election";

import { quiet } from "./behaviour/helpers.mjs";
import { memory } from "./portable/memory-store.mjs";
import { startCluster, startEtcd, startRedis, startSentinel } from "./servers.mjs";

const limit = { timeout: 60_000 };
const server = await startRedis();

const request = (options) => (store, name, work) => new LockManager(store).request(name, options, work);
const forms = {
  request: request({}),
  period: request({ oncePer: 3_600_000 }),
  "time limit": request({ atMost: 600_000 }),
  reader: request({ mode: "shared" }),
  permit: request({ limit: 2 }),
  requestAll: (store, name, work) => new LockManager(store).requestAll([name, `${name} too`], work),
  campaign: (store, name, work) => new Election(store, name).campaign("here", work),
};

for (const [form, run] of Object.entries(forms)) {
  test(`${form}: a callback's failure aborts the signal before the release is sent`, limit, async () => {
    const [store, failure, abortedAtRelease] = [redis(server.url, quiet), new Error("a task failed"), new Set()];
    let signal;
    for (const part of [store, store.sharing.readers]) {
      const { ask } = part;
      part.ask = (call) => {
        if (signal && call.request.kind === "release") abortedAtRelease.add(signal.aborted);
        return ask(call);
      };
    }
    const fail = async (lease) => {
      ({ signal } = lease);
      throw failure;
    };
    await assert.rejects(run(store, `failed ${form}`, fail), failure);
    assert.deepEqual([...abortedAtRelease], [true]);
    assert.deepEqual([signal.reason.name, signal.reason.cause], ["LeaseLostError", failure]);
    assert.equal((await run(store, `succeeded ${form}`, (lease) => lease.signal)).aborted, false);
  });

  test(`${form}: a release that finds the lease gone rejects`, limit, async () => {
    let signal;
    const broken = async (lease) => {
      ({ signal } = lease);
      assert.equal(await server.cli("del", `broken ${form}`), "1");
    };
    await assert.rejects(run(redis(server.url, quiet), `broken ${form}`, broken), { reason: "gone" });
    assert.ok(signal.aborted);
  });
}

test("a generator function, whose body would run after the release, is refused", limit, async () => {
  for (const [form, run] of Object.entries(forms)) {
    for (const callback of [function* () {}, async function* () {}]) {
      await assert.rejects(run(redis(server.url, quiet), `generator ${form}`, callback), /after the release/);
    }
  }
});

test("a synchronous throw aborts a signal that is read only later", limit, async () => {
  let held;
  const fail = (lease) => {
    held = lease;
    throw new Error("at once");
  };
  await assert.rejects(new LockManager(memory()).request("nightly", fail), /at once/);
  assert.ok(held.signal.aborted);
});

test("release() gives false for a lease that is gone", limit, async () => {
  const store = memory();
  const lease = await new LockManager(store).acquire("nightly");
  store.holders.clear();
  assert.equal(await lease.release(), false);
  assert.throws(() => lease.check(), { reason: "gone" });
});

test("on etcd, a release notices that the key was deleted", limit, async () => {
  const { host, etcdctl } = await startEtcd();
  for (const mode of ["exclusive", "shared"]) {
    const locks = new LockManager(etcd(`http://${host}`, quiet));
    assert.equal(await (await locks.acquire("nightly", { mode })).release(), true);
    const lease = await locks.acquire("nightly", { mode });
    await etcdctl("del", "--prefix", "nightly/");
    assert.equal(await lease.release(), false);
  }
});

test("a RedLock's release reports a loss only if a majority is gone", limit, async () => {
  const nodes = await Promise.all([startRedis(), startRedis(), startRedis()]);
  const urls = nodes.map(({ url }) => url);
  const locks = new LockManager(redlock(urls, quiet));
  for (const broken of [nodes.slice(0, 1), nodes]) {
    const name = `gone from ${broken.length}`;
    const lease = await locks.acquire(name);
    for (const { cli } of broken) await cli("del", name);
    assert.equal(await lease.release(), broken.length === 1);
  }
});

/** Forwards to `port`. After `cutAtReply()`, it closes the connection that brings the next `released`. */
async function proxy(t, port) {
  let armed = false;
  const listener = createServer((client) => {
    const upstream = connect(port, "127.0.0.1");
    client.pipe(upstream);
    upstream.on("data", (bytes) => {
      if (!armed || !bytes.includes("released")) return client.write(bytes);
      armed = false;
      client.destroy();
    });
    client.on("error", () => {}).on("close", () => upstream.destroy());
    upstream.on("error", () => {}).on("close", () => client.destroy());
  }).listen(0, "127.0.0.1");
  await once(listener, "listening");
  t.after(() => listener.close());
  return { port: listener.address().port, cutAtReply: () => (armed = true), wasCut: () => !armed };
}

const resending = {
  async ioredis(t) {
    const line = await proxy(t, server.port);
    const client = new Redis(line.port, "127.0.0.1").on("error", () => {});
    t.after(() => client.disconnect());
    return { client, lines: [line] };
  },
  async "ioredis, Cluster"(t) {
    const nodes = await startCluster();
    const lines = await Promise.all(nodes.map(({ port }) => proxy(t, port)));
    const routes = nodes.map(({ host, port }, index) => [`${host}:${port}`, { host, port: lines[index].port }]);
    const client = new Cluster([nodes[0].url], { natMap: Object.fromEntries(routes) }).on("error", () => {});
    t.after(() => client.disconnect());
    return { client, lines };
  },
  async "node-redis, Sentinel"(t) {
    const line = await proxy(t, server.port);
    const { host, port } = await startSentinel(line);
    const client = createSentinel({ name: "main", sentinelRootNodes: [{ host, port }] }).on("error", () => {});
    await client.connect();
    t.after(() => client.destroy());
    return { client, lines: [line] };
  },
};

describe("a release that the client sends twice is no loss", () => {
  for (const [title, open] of Object.entries(resending)) {
    test(title, limit, async (t) => {
      const { client, lines } = await open(t);
      const locks = new LockManager(redis(client, quiet), { onError() {} });
      // Otherwise the second copy would be refused, because the server does not know the script yet.
      await locks.request(title, () => {});
      await locks.request(title, () => lines.forEach((line) => line.cutAtReply()));
      assert.ok(lines.some((line) => line.wasCut()));
    });
  }
});
