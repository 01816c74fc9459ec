// The check of a server's settings, on real servers and through a `fetch` that alters their responses.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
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

// Before the first test: Node runs a hook at once if the tests that it knows have ended.
const azure = await azurite();
after(() => azure.stop());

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
  assert.ok((await take(stores[0])) < (await take(stores[1])));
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

/** The ways in which a gateway fails a request that it does not know. */
const unsupported = [
  () => new Promise(() => {}),
  () => Promise.reject(new TypeError("fetch failed")),
  () => new Response("Forbidden", { status: 403 }),
  () => Response.json({ error: "not supported" }, { status: 500 }),
  () => new Response("<html>", { status: 502 }),
];

const tryOnce = (store, name) => new LockManager(store).request(name, { ifAvailable: true }, (lease) => lease.token);

test("a gateway that passes on only the requests of locks works, with a warning", limit, async (t) => {
  const { rest } = await ownRedis(t);
  const through = async (fail, index) => {
    const warnings = [];
    const options = {
      onWarning: (message) => warnings.push(message),
      fetch: async (url, request) =>
        /^\["(INFO|CONFIG|PUBSUB|HELLO)/.test(request.body) || /maintenance|cluster/.test(url)
          ? fail()
          : fetch(url, request),
    };
    const stores = [redis(rest, { token: TOKEN, ...options }), etcd(gateway, options)];
    await Promise.all(stores.map((store) => take(store, `gateway ${index}`)));
    for (const expected of [/INFO was refused/, /status is unknown/]) assert.match(warnings.join("\n"), expected);
  };
  await Promise.all(unsupported.map(through));
});

test("what a gateway does reveal is still judged", limit, async (t) => {
  const { rest } = await ownRedis(t, "--maxmemory-policy", "allkeys-lru");
  const noConfig = async (url, request) => (request.body.includes("CONFIG") ? unsupported[1]() : fetch(url, request));
  await assert.rejects(take(redis(rest, { token: TOKEN, fetch: noConfig })), /allkeys-lru/);
});

test("a gateway that truncates replies gets no query that is answered by an array", limit, async (t) => {
  const { rest } = await ownRedis(t);
  const commands = new Set();
  const firstLine = async (url, request) => {
    commands.add(JSON.parse(request.body)[0].replace("SHA", ""));
    return request.body === '["INFO"]' ? Response.json({ result: "# Server" }) : fetch(url, request);
  };
  assert.ok(await tryOnce(redis(rest, { token: TOKEN, fetch: firstLine, ...quiet }), "truncated"));
  assert.deepEqual([...commands], ["INFO", "EVAL"]);
});

test("a proxy that closes the connection for the check's queries works", limit, async (t) => {
  const { tcp } = await ownRedis(t);
  const proxy = createServer((client) => {
    const server = connect(new URL(tcp).port, "127.0.0.1");
    for (const socket of [client, server]) socket.on("error", () => {}).unref();
    client.on("close", () => server.destroy());
    client.on("data", (bytes) => (/^\*\d+\r\n\$\d+\r\nEVAL/.test(bytes) ? server.write(bytes) : client.destroy()));
    server.pipe(client);
  }).listen(0, "127.0.0.1");
  await once(proxy.unref(), "listening");
  assert.ok(await tryOnce(redis(`redis://127.0.0.1:${proxy.address().port}`, quiet), "proxied"));
});

test("a store that wraps another can pass on a derived call", limit, async (t) => {
  const { tcp } = await ownRedis(t);
  const store = redis(tcp, quiet);
  const derived = (call) => Object.assign(Object.create(call), { lock: `app:${call.lock}` });
  assert.ok(await tryOnce({ ask: (call) => store.ask(derived(call)) }, "derived"));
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
