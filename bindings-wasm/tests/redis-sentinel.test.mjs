// An ioredis client for Sentinel is duplicated, so that locks follow a failover.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import process from "node:process";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { Redis } from "ioredis";
import { LockManager, redis } from "tenure";

import { quiet, until } from "./behaviour/helpers.mjs";
import { freePort, startRedis, startSentinel } from "./servers.mjs";

const limit = { timeout: 120_000 };
const take = (store) => new LockManager(store, quiet).request("a", (lease) => lease.token);
const listeners = async ({ cli }) => (await cli("client", "list")).match(/ sub=1 /g)?.length ?? 0;

function clientOf(t, { host, port }, options) {
  const client = new Redis({ sentinels: [{ host, port }], name: "main", ...options }).on("error", () => {});
  t.after(() => client.disconnect());
  return client;
}

describe("ioredis with Sentinel", { concurrency: 4 }, () => {
  test("locks move to the new primary, while the user's client stays on the old one", limit, async (t) => {
    const primary = await startRedis({ "repl-diskless-sync-delay": 0 });
    const replica = await startRedis({ replicaof: `${primary.host} ${primary.port}` });
    await until(async () => /master_link_status:up/.test(await replica.cli("info", "replication")));
    const sentinel = await startSentinel(primary);
    // Sentinel then cannot demote the old primary, which would disconnect its clients.
    await primary.cli("acl", "setuser", "default", "-slaveof", "-replicaof");

    const client = clientOf(t, sentinel);
    const store = redis(client, quiet);
    await take(store);
    await until(async () => (await listeners(sentinel)) === 1);
    await until(async () => (await sentinel.cli("sentinel", "failover", "main")) === "OK");
    const primaryAddress = () => sentinel.cli("sentinel", "get-master-addr-by-name", "main");
    await until(async () => (await primaryAddress()).endsWith(`\n${replica.port}`));

    const isFromNewPrimary = async (token) => (await replica.cli("get", "__tenure:1:token")) === `${token}`;
    await until(async () => isFromNewPrimary(await take(store)));
    assert.equal(client.stream.remotePort, primary.port);
  });

  test("stores share the duplicate, which closes with the last of them or with the client", limit, async (t) => {
    const primary = await startRedis();
    const sentinel = await startSentinel(primary);
    const client = clientOf(t, sentinel, { db: 3, keyPrefix: "app:" });
    const [first, second] = [redis(client, quiet), redis(client, quiet)];
    await take(first);
    await until(async () => (await listeners(sentinel)) === 1);

    await first.close();
    const token = await take(second);
    assert.equal(await primary.cli("-n", "3", "keys", "*"), "app:__tenure:1:token");
    assert.equal(await client.get("__tenure:1:token"), `${token}`);
    assert.equal(await listeners(sentinel), 1);

    await second.close();
    await until(async () => (await listeners(sentinel)) === 0);
    const third = redis(client, quiet);
    assert.ok((await take(third)) > token);
    await until(async () => (await listeners(sentinel)) === 1);

    await client.quit();
    await until(async () => (await listeners(sentinel)) === 0);
    await assert.rejects(take(third), /the Redis client is closed/);
  });

  test("a holder renews as soon as the duplicate has lost its connection", limit, async (t) => {
    const primary = await startRedis();
    const store = redis(clientOf(t, await startSentinel(primary)), quiet);
    const lease = await new LockManager(store, { ttl: 3_600_000 }).acquire("a");

    await primary.cli("del", "a");
    await primary.cli("client", "kill", "type", "normal");
    await until(() => lease.signal.aborted);
    assert.equal(lease.signal.reason.reason, "gone");
  });

  test("the duplicate does not keep the process alive, even if a Sentinel is down", limit, async () => {
    const { port } = await startSentinel(await startRedis());
    const script = fileURLToPath(new URL("pages/sentinel-exits.mjs", import.meta.url));
    const args = [script, `${port}`, `${await freePort()}`];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 50_000 });
    assert.equal(stdout, "locked\n");
  });
});
