// The check of a server's settings, on real servers and through a `fetch` that alters their responses.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { env } from "node:process";
import { after, test } from "node:test";

import { LockManager, azureBlob, etcd, redis } from "tenure";
import { Election } from "tenure/election";

import { azurite } from "./azurite.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";

const limit = { timeout: 60_000 };
const quiet = { onWarning() {} };
const gateway = `http://127.0.0.1:${env.TENURE_ETCD}`;
const take = (store, name = "checked") => new LockManager(store).request(name, (lease) => lease.token);

/** Starts a Redis whose settings the test may change. */
async function ownRedis(t, ...flags) {
  const free = createServer().listen(0, "127.0.0.1");
  await once(free, "listening");
  const { port } = free.address();
  await new Promise((resolve) => free.close(resolve));
  const args = ["--bind", "127.0.0.1", "--port", `${port}`, "--save", "", ...flags];
  const server = spawn("redis-server", args, { cwd: tmpdir() });
  t.after(() => server.kill());
  await new Promise((resolve, reject) => {
    server.stdout.on("data", (text) => /Ready to accept/.test(text) && resolve());
    server.on("exit", () => reject(new Error("Redis did not start")));
  });
  const cli = (...words) => `${execFileSync("redis-cli", ["-p", `${port}`, ...words])}`.trim();
  return { cli, tcp: `redis://127.0.0.1:${port}`, rest: await bridge(port) };
}

test("Redis that evicts any key is refused by every entry point until it is fixed", limit, async (t) => {
  const { cli, tcp, rest } = await ownRedis(t, "--maxmemory-policy", "allkeys-lru");
  const stores = [redis(tcp, quiet), redis(rest, { token: TOKEN, ...quiet })];
  for (const store of stores) {
    await assert.rejects(take(store), { name: "LeaseDeniedError", message: /allkeys-lru/ });
    const election = new Election(store, "office");
    await assert.rejects(election.campaign("me", assert.fail), /allkeys-lru/);
    await assert.rejects(election.leader(), /allkeys-lru/);
    await assert.rejects(election.leaders().next(), /allkeys-lru/);
  }
  assert.equal(cli("dbsize"), "0");
  cli("config", "set", "maxmemory-policy", "noeviction");
  assert.deepEqual([await take(stores[0]), await take(stores[1])], [1n, 2n]);
});

test("a new Redis connection is checked again", limit, async (t) => {
  const { cli, tcp } = await ownRedis(t);
  const store = redis(tcp, quiet);
  await take(store);
  cli("config", "set", "maxmemory-policy", "allkeys-lfu");
  cli("client", "kill", "type", "normal");
  await assert.rejects(take(store), /allkeys-lfu/);
});

test("Redis that hides its settings gets one warning", limit, async (t) => {
  const { cli, tcp } = await ownRedis(t);
  cli("acl", "setuser", "default", "-info", "-config");
  const warnings = [];
  const store = redis(tcp, { onWarning: (message) => warnings.push(message) });
  await Promise.all([take(store, "one"), take(store, "two")]);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /could not be checked/);
  const printed = t.mock.method(console, "warn", () => {});
  await take(redis(tcp));
  assert.deepEqual(printed.mock.calls[0].arguments, [`tenure: ${warnings[0]}`]);
});

test("a Redis check that fails temporarily is repeated", limit, async (t) => {
  const { rest } = await ownRedis(t, "--maxmemory-policy", "allkeys-lru");
  const failures = [
    () => Promise.reject(new TypeError("fetch failed")),
    () => Response.json({ error: "LOADING Redis is loading the dataset in memory" }, { status: 400 }),
    () => new Response("<html>", { status: 502 }),
  ];
  const flaky = async (url, request) => failures.shift()?.() ?? fetch(url, request);
  await assert.rejects(take(redis(rest, { token: TOKEN, fetch: flaky })), /allkeys-lru/);
});

test("etcd with the CORRUPT alarm is refused, also after a failed check", limit, async () => {
  let asked = 0;
  const corrupt = async (url, request) => {
    if (!url.endsWith("/maintenance/status")) return fetch(url, request);
    if (asked++ === 0) return Response.json({ code: 14, message: "etcdserver: no leader" }, { status: 503 });
    return Response.json({ ...(await (await fetch(url, request)).json()), errors: ["memberID:1 alarm:CORRUPT "] });
  };
  await assert.rejects(take(etcd(gateway, { fetch: corrupt, ...quiet })), /alarm CORRUPT/);
});

test("an error of etcd 3.6, which has no member `error`, is understood", limit, async () => {
  const denied = async (url, request) =>
    url.endsWith("/lease/grant")
      ? Response.json({ code: 7, message: "etcdserver: permission denied" }, { status: 403 })
      : fetch(url, request);
  await assert.rejects(take(etcd(gateway, { fetch: denied, ...quiet })), (error) => error.cause.failure.permanent);
});

const azure = await azurite();
after(() => azure.stop());

test("Azure Blob: hidden metadata is refused, and never resets the token", limit, async () => {
  let hidden = false;
  const narrow = async (url, request) => {
    const response = await fetch(url, request);
    const headers = [...response.headers].filter(([name]) => !hidden || !name.startsWith("x-ms-meta-"));
    return new Response(await response.arrayBuffer(), { status: response.status, headers });
  };
  const connect = () => azureBlob(azure.container, { fetch: narrow, ...quiet });
  const checked = connect();
  assert.deepEqual([await take(checked), await take(checked)], [1n, 2n]);
  hidden = true;
  await assert.rejects(take(connect()), /CORS/);
  await assert.rejects(take(checked), { name: "LeaseDeniedError" });
  hidden = false;
  assert.equal(await take(checked), 3n);
});
