// Stores of one REST API share a check that has passed. The API is a mock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";

import { LockManager, redis, redlock } from "tenure";

import { deferred, quiet } from "./behaviour/helpers.mjs";

const ADDRESS = "https://redis.invalid";

/** A REST API with its own `fetch`, and so with checks of its own. `fault(command)` may replace a response. */
class Api {
  isCluster = false;
  policy = "noeviction";
  fault = () => undefined;
  commands = [];

  fetch = async (_, { body }) => {
    const command = JSON.parse(body);
    this.commands.push(command);
    return (await this.fault(command)) ?? Response.json({ result: this.#answer(command) });
  };

  open(options = {}, address = ADDRESS) {
    return redis(address, { token: "hunter2", fetch: this.fetch, ...quiet, ...options });
  }

  /** Takes a lock, and resolves to the commands that were sent meanwhile. */
  async lock(store = this.open()) {
    const start = this.commands.length;
    await new LockManager(store, { onError() {} }).request("report", { ifAvailable: true, ttl: 600_000 }, assert.ok);
    return this.commands.slice(start);
  }

  async isChecked(store) {
    return (await this.lock(store)).some(([verb]) => verb === "INFO");
  }

  #answer([verb, , third]) {
    const info = [
      `cluster_enabled:${Number(this.isCluster)}`,
      "role:master",
      "aof_enabled:0",
      `maxmemory_policy:${this.policy}`,
    ];
    if (verb === "INFO") return `redis_version:7.2.0\r\n${info.join("\r\n")}\r\n`;
    if (verb === "CONFIG") return [third, third === "maxmemory-policy" ? this.policy : "always"];
    if (verb === "PUBSUB") return [third, 0];
    return third === "2" ? "granted 1" : "released";
  }
}

const keysOf = (script) => script.slice(3, 3 + Number(script[2]));

/** Lets the check of a new store begin, and resolves to a function that lets its lock go on. */
async function pauseInCheck(api) {
  const [arrived, gate] = [deferred(), deferred()];
  api.fault = () => {
    api.fault = () => undefined;
    arrived.resolve();
    return gate.promise;
  };
  const locking = api.lock();
  await arrived.promise;

  return () => {
    gate.resolve();
    return locking;
  };
}

/** Returns a function that lets time pass for the rest of the test. */
function skipper(t) {
  const { now } = Date;
  let skipped = 0;
  t.mock.method(Date, "now", () => now() + skipped);
  return (seconds) => (skipped += seconds * 1_000);
}

test("a second store sends two commands for a lock, and gets the same warnings", async () => {
  const api = new Api();
  const [first, second] = [[], []];
  await api.lock(api.open({ onWarning: (message) => first.push(message) }));
  const commands = await api.lock(api.open({ onWarning: (message) => second.push(message) }));

  assert.equal(commands.length, 2);
  assert.notDeepEqual(first, []);
  assert.deepEqual(second, first);
});

test("a second store uses a cluster's token counter", async () => {
  const standalone = keysOf((await new Api().lock()).at(-2));
  const api = Object.assign(new Api(), { isCluster: true });
  const checked = keysOf((await api.lock()).at(-2));
  const [acquire] = await api.lock();

  assert.notDeepEqual(checked, standalone);
  assert.deepEqual(keysOf(acquire), checked);
});

test("stores that differ in address, credentials, options or fetch each check", async () => {
  const api = new Api();
  await api.lock();
  const others = [
    api.open({}, `${ADDRESS}/other`),
    api.open({}, `${ADDRESS}?api_key=other`),
    api.open({ token: "other" }),
    api.open({ headers: { Tenant: "one" } }),
    api.open({ headers: { Tenant: "two" } }),
    api.open({ prefix: "app:" }),
    api.open({ tokens: "counter" }),
    api.open({ allowEviction: true }),
    api.open({ fetch: (...request) => api.fetch(...request) }),
  ];
  for (const [index, store] of others.entries()) assert.ok(await api.isChecked(store), `store ${index}`);
  assert.equal(await api.isChecked(), false);
});

test("stores without a fetch of their own share a check until the global one is replaced", async (t) => {
  for (const api of [new Api(), new Api()]) {
    t.mock.method(globalThis, "fetch", api.fetch);
    assert.equal(await api.isChecked(api.open({ fetch: undefined })), true);
    assert.equal(await api.isChecked(api.open({ fetch: undefined })), false);
  }
});

test("a check is shared for a minute, which using it does not extend", async (t) => {
  const skip = skipper(t);
  const api = new Api();
  await api.lock();
  skip(31);
  assert.equal(await api.isChecked(), false);
  skip(30);
  assert.equal(await api.isChecked(), true);
  assert.equal(await api.isChecked(), false);
});

test("only the latest checks are kept", async () => {
  const api = new Api();
  const isChecked = (user) => api.isChecked(api.open({ token: `user ${user}` }));
  for (let user = 0; user <= 64; user++) await isChecked(user);

  assert.equal(await isChecked(1), false);
  assert.equal(await isChecked(0), true);
});

test("a check in flight is not shared", async () => {
  const api = new Api();
  const resume = await pauseInCheck(api);
  assert.equal(await api.isChecked(), true);
  await resume();
});

test("a refusal is not shared, and its store does not take another's pass", async () => {
  const api = Object.assign(new Api(), { policy: "allkeys-lru" });
  const refused = api.open();
  await assert.rejects(api.lock(refused), /allkeys-lru/);
  api.policy = "noeviction";
  assert.equal(await api.isChecked(), true);

  api.policy = "allkeys-lru";
  await assert.rejects(api.lock(refused), /allkeys-lru/);
  await assert.rejects(api.lock(), /allkeys-lru/, "that refusal has also ended the sharing of the pass");
});

test("a check that has failed is not shared", async () => {
  const api = new Api();
  api.fault = () => Response.json({ error: "try again" }, { status: 503 });
  await assert.rejects(api.lock());
  api.fault = () => undefined;
  assert.equal(await api.isChecked(), true);
});

test("after a request has failed, as in a failover, the next store checks again", async () => {
  const api = new Api();
  await api.lock();
  api.fault = () => Response.json({ error: "READONLY You can't write against a read only replica." }, { status: 400 });
  await assert.rejects(api.lock(), /READONLY/);
  api.fault = () => undefined;
  assert.equal(await api.isChecked(), true);
});

test("a check with an unanswered query is not shared, because that may hide a cluster or an unsafe setting", async () => {
  for (const dropped of ["INFO", "CONFIG"]) {
    const api = Object.assign(new Api(), { isCluster: true });
    api.fault = ([verb]) => (verb === dropped ? Promise.reject(new TypeError("fetch failed")) : undefined);
    await api.lock();
    await api.lock();
    api.fault = () => undefined;
    assert.equal(await api.isChecked(), true, dropped);
  }
});

test("a check is shared if the gateway refuses a query, or passes on only the first line of INFO", async () => {
  const faults = [
    ([verb]) => (verb === "CONFIG" ? Response.json({ error: "ERR unknown command" }, { status: 400 }) : undefined),
    ([verb]) => (verb === "INFO" ? Response.json({ result: "# Server" }) : undefined),
  ];
  for (const fault of faults) {
    const api = Object.assign(new Api(), { fault });
    await api.lock();
    assert.equal(await api.isChecked(), false);
  }
});

test("a RedLock checks its servers itself", async () => {
  const api = Object.assign(new Api(), { isCluster: true });
  const addresses = [1, 2, 3].map((node) => `${ADDRESS}/${node}`);
  for (const address of addresses) await api.lock(api.open({}, address));

  const locks = new LockManager(redlock(addresses, { token: "hunter2", fetch: api.fetch, ...quiet }), { onError() {} });
  await assert.rejects(locks.acquire("report", { ifAvailable: true }), /needs independent servers/);
});

test("a store that shares a check does not show its credentials", async () => {
  const api = new Api();
  const stores = [api.open(), api.open()];
  for (const store of stores) await api.lock(store);
  assert.doesNotMatch(inspect(stores, { depth: null, showHidden: true }), /hunter2/);
});
