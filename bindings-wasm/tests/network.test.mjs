// Slow connects and silent connections.
import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { Socket, connect, createServer } from "node:net";
import { env } from "node:process";
import { after, describe, test } from "node:test";

import { Redis } from "ioredis";
import pg from "pg";
import postgresJs from "postgres";
import { createClient } from "redis";
import { LockManager, RedisFence, azureBlob, etcd, postgres, redis, redlock } from "tenure";
import { list } from "tenure/admin";
import { Election } from "tenure/election";

import { quiet, sleep, until } from "./behaviour/helpers.mjs";
import { inner } from "./inner.mjs";
import { linkTo } from "./link.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { certificates, folder, freePort, startPostgres, startRedis } from "./servers.mjs";

const limit = { timeout: 90_000 };
const [cache, database] = await Promise.all([startRedis(), startPostgres()]);
const ignore = () => {};
const setup = new pg.Pool({ connectionString: database.url, allowExitOnIdle: true }).on("error", ignore);
await postgres(setup).init();

const take = (store, name, options = {}) =>
  new LockManager(store, { ...quiet, onError: ignore }).request(name, options, (lease) => lease.token);

/** Sends one request. It gets a short `timeout` only where no answer can come. */
function ask(store, lock, timeout = 60_000) {
  const request = { kind: "acquire", nonce: 1n, term: 60e6, block: false };
  return store.ask({ lock, request, signal: AbortSignal.timeout(timeout) });
}

/** Leads to Redis, but adds each `command` to `delayed`, as a function that forwards it. */
async function delaying(t, command) {
  const [delayed, sockets] = [[], []];
  const proxy = createServer((client) => {
    const server = connect(cache.port, "127.0.0.1").on("error", ignore);
    sockets.push(server, server.pipe(client).on("error", ignore));
    client.on("data", (data) => {
      // A script may contain the command's name too.
      if (data.includes(`\n${command}\r`)) delayed.push(() => server.write(data));
      else server.write(data);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => (proxy.close(), sockets.forEach((socket) => socket.destroy())));
  return { url: `redis://127.0.0.1:${proxy.address().port}/1?connect_timeout=0`, delayed };
}

const postgresUrl = ({ host }) => `postgres://postgres@${host}/postgres`;
const poolOver = (link, options) =>
  new pg.Pool({ connectionString: postgresUrl(link), idleTimeoutMillis: 0, ...options }).on("error", ignore);

/** For each made-up name, a function that resolves to its addresses. */
const names = new Map();
const { lookup } = dns;
after(() => (dns.lookup = lookup));
dns.lookup = async (name, options, done) => {
  if (!names.has(name)) return lookup(name, options, done);
  done(
    null,
    (await names.get(name)()).map((address) => ({ address, family: 4 })),
  );
};

test("connect_timeout is in seconds or has a unit", async () => {
  const { connectTimeoutIn } = await inner("stores/timeouts");
  const read = (value) => connectTimeoutIn(`redis://host?a=b&connect_timeout=${value}`);
  assert.deepEqual(
    ["30", "1.5", "2s", "250ms&c=d", "", "3%20s#e"].map(read),
    [30_000, 1_500, 2_000, 250, 15_000, 3_000],
  );
  for (const value of ["0", "-1", "99999999999"]) assert.equal(read(value), 2 ** 31 - 1);
});

test("every store refuses a malformed connect_timeout", async () => {
  const { host } = new URL(cache.url);
  const fromUrl = (start) => (option) => new LockManager(start + option, quiet);
  const stores = {
    redis: fromUrl(`redis://${host}?`),
    "a socket": fromUrl(`unix://${folder()}/redis?`),
    redlock: fromUrl(`redlock://${host},127.0.0.1:1,127.0.0.1:2?`),
    etcd: fromUrl(`etcd://${host}?`),
    "Azure with a key": fromUrl(`azure-blob+http://account:a2V5@${host}/locks?`),
    "Azure with a signature": fromUrl(`azure-blob+http://${host}/locks?sig=a&`),
    "redis() over HTTP": (option) => redis(`http://${host}?${option}`),
    "etcd()": (option) => etcd(`http://${host}?${option}`),
    "azureBlob()": (option) => azureBlob(`http://${host}/locks?${option}`),
    "a pg.Pool": (option) => postgres(new pg.Pool({ connectionString: `postgres://${host}/app?${option}` }), quiet),
  };
  const message = "the option `connect_timeout` is malformed: write a number of seconds, or a number with s or ms";
  for (const [title, open] of Object.entries(stores)) {
    await open("connect_timeout=30s").close();
    for (const value of ["soon", "1m", "1,5", "1.2.3", "s"]) {
      assert.throws(() => open(`connect_timeout=${value}`), { name: "TypeError", message }, `${title}: ${value}`);
    }
  }
});

test("a PostgreSQL client's own longer timeout extends the connect", async () => {
  const { connectTimeoutOf } = await inner("stores/postgres/timeouts");
  const connectionString = "postgres://host/app?connect_timeout=40";
  for (const [options, expected] of [
    [{ connectionString }, 40_000],
    [{ connectionString, connectionTimeoutMillis: 20_000 }, 20_000],
    [{ connectionTimeoutMillis: 5_000 }, 15_000],
    [{ connect_timeout: 30 }, 30_000],
    [{ connect_timeout: Infinity }, 2 ** 31 - 1],
    [{ connect_timeout: null }, 15_000],
  ]) {
    assert.equal(connectTimeoutOf({ options }), expected, JSON.stringify(options));
  }
});

test("the built-in Redis client has keepalives", limit, async (t) => {
  const { mock } = t.mock.method(Socket.prototype, "setKeepAlive");
  await take(cache.url, "kept alive");
  assert.deepEqual(mock.calls[0].arguments, [true, 15_000]);
});

describe("a slow connect", { concurrency: true }, () => {
  test("ends at connect_timeout on every store", limit, async (t) => {
    const link = Object.assign(await linkTo(t, cache.port), { holding: true });
    await inner("entries/index");
    const { storeFromUrl } = await inner("stores/url");
    const [address, options] = [`${link.host}?connect_timeout=50ms`, { onWarning: assert.fail }];
    const stores = [
      ...["redis://", "redis://:password@", "rediss://", "etcd://"].map((start) =>
        storeFromUrl(start + address, options),
      ),
      ...[redis, etcd, azureBlob].map((open) => open(`http://${address}`, options)),
    ];
    // Timers run in order, however slow the machine is.
    const signal = AbortSignal.timeout(4_000);
    await Promise.all(
      stores.map((store) => assert.rejects(store.isTaken("a", { signal }), { failure: { kind: "notSent" } })),
    );
    assert.ok(!signal.aborted);
  });

  test("fails no call that makes only one attempt", limit, async (t) => {
    const nodes = await Promise.all([1, 2, 3].map(() => startRedis()));
    const ports = [cache.port, database.port, env.TENURE_ETCD, ...nodes.map(({ port }) => port)];
    const links = await Promise.all(ports.map((port) => linkTo(t, port)));
    const url = ({ host }, scheme = "redis") => `${scheme}://${host}?connect_timeout=80`;
    const pool = poolOver(links[1], { connectionTimeoutMillis: 80_000 });
    const quorum = redlock(
      links.slice(3).map((link) => url(link)),
      quiet,
    );
    for (const link of links) link.holding = true;
    await Promise.all([
      ...[url(links[0]), postgres(pool, quiet), url(links[2], "etcd"), quorum].map((store) =>
        take(store, "slow connect", { ifAvailable: true }),
      ),
      new RedisFence(redis(url(links[0]), quiet), "slow").install(1n),
      new Election(url(links[0]), "slow", quiet).leader(),
      // Longer than one attempt.
      sleep(5_500).then(() => links.forEach((link) => link.resume())),
    ]);
  });

  for (const [when, delay] of Object.entries({ "late in the first attempt": 4_200, "after it": 5_500 })) {
    test(`that ends ${when} fails none of more tries than a store sends at once`, limit, async (t) => {
      const link = Object.assign(await linkTo(t, cache.port), { holding: true });
      const store = redis(`redis://${link.host}?connect_timeout=80`, quiet);
      const tries = Array.from({ length: 40 }, (_, number) => take(store, `${when} ${number}`, { ifAvailable: true }));
      await Promise.all([...tries, sleep(delay).then(link.resume)]);
    });
  }

  const singleAttempts = {
    "a try": async ([url]) => assert.ok(await take(url, "a", { ifAvailable: true })),
    "a try on RedLock": async (urls) => assert.ok(await take(redlock(urls, quiet), "a", { ifAvailable: true })),
    "a fence": ([url]) => assert.doesNotReject(new RedisFence(redis(url, quiet), "a").install(1n)),
    "a list": async ([url]) => assert.ok((await list(redis(url, quiet)).next()).done),
  };
  for (const [name, call] of Object.entries(singleAttempts)) {
    test(`that is replaced during the server check does not fail ${name}`, limit, async (t) => {
      const start = async () => Object.assign(await linkTo(t, (await startRedis()).port), { holding: true });
      const links = await Promise.all(Array.from({ length: name.includes("RedLock") ? 3 : 1 }, start));
      await Promise.all([
        call(links.map(({ host }) => `redis://${host}?connect_timeout=80`)),
        // Only each link's first connection hangs.
        ...links.map((link) => until(() => link.held.length > 0).then(() => (link.holding = false))),
      ]);
    });
  }

  for (const fault of ["hangs", "is reset"]) {
    test(`that is replaced by one that ${fault} does not hide unsafe settings`, limit, async (t) => {
      const { port } = await startRedis({ "maxmemory-policy": "allkeys-lru" });
      const sockets = [];
      const proxy = createServer((client) => {
        const server = connect(port, "127.0.0.1").on("error", ignore);
        // The first connection hangs at once. The second answers the query with which it replaces the first.
        let answers = [0, 1][sockets.length / 2] ?? Infinity;
        sockets.push(server, server.pipe(client).on("error", ignore));
        client.on("data", (data) => {
          if (data.includes("INFO")) answers--;
          if (answers >= 0) server.write(data);
          else if (fault === "is reset" && client !== sockets[1]) client.destroy();
        });
      });
      await once(proxy.listen(0, "127.0.0.1"), "listening");
      t.after(() => (proxy.close(), sockets.forEach((socket) => socket.destroy())));
      await assert.rejects(take(`redis://127.0.0.1:${proxy.address().port}?connect_timeout=80`, "a"), /allkeys-lru/);
    });
  }

  test("that hangs does not keep Redis from making another", limit, async (t) => {
    const { port } = await startRedis({ requirepass: "password" });
    const link = Object.assign(await linkTo(t, port), { holding: true });
    const taken = take(`redis://:password@${link.host}?connect_timeout=0`, "a", { signal: t.signal });
    await until(() => link.held.length > 0);
    link.holding = false;
    assert.ok(await taken);
  });

  for (const query of ["INFO", "PUBSUB"]) {
    test(`that hangs at ${query} does not keep Redis from making another`, limit, async (t) => {
      const { url, delayed } = await delaying(t, query);
      const taken = take(url, `hung ${query[0]}`, { signal: t.signal });
      await until(() => delayed.length > 0);
      delayed.push = (forward) => forward();
      assert.ok(await taken);
    });

    test(`whose ${query} outlasts an attempt serves a later one`, limit, async (t) => {
      const { url, delayed } = await delaying(t, query);
      const taken = take(url, `slow ${query[0]}`, { signal: t.signal });
      // The second attempt has made another connection, which is even slower.
      await until(() => delayed.length > 1);
      delayed[0]();
      assert.ok(await taken);
    });
  }

  test("to one address of a name goes on while the others are tried", limit, async (t) => {
    const [{ paths, pem }, port] = [await certificates(), await freePort()];
    await startRedis({
      "tls-port": port,
      "tls-cert-file": paths.cert,
      "tls-key-file": paths.key,
      "tls-ca-cert-file": paths.ca,
    });
    const link = Object.assign(await linkTo(t, port), { holding: true });
    names.set("several.test", () => ["127.0.0.1", "127.0.0.1", "127.0.0.1"]);
    const open = (tls) => redis(`rediss://several.test:${link.port}?connect_timeout=0`, { ...quiet, tls });
    const asked = ask(open({ ...pem, checkServerIdentity: ignore }), "a");
    await until(() => link.held.length === 3);
    link.held = [link.held[1]];
    link.resume();
    assert.equal((await asked).kind, "granted");
    // The certificate is for the address, and not for the name.
    await assert.rejects(ask(open(pem), "a"), { kind: "tls" });
  });

  test("over HTTP serves a later attempt", limit, async (t) => {
    const gateways = [
      [etcd, env.TENURE_ETCD],
      [redis, new URL(await bridge(cache.port)).port],
    ];
    const through = async ([open, port]) => {
      const [link, name] = [await linkTo(t, port), `${open.name}.test`];
      const store = open(`http://${name}:${link.port}`, { ...quiet, token: TOKEN });
      names.set(name, () => ["127.0.0.1"]);
      await take(store, "over HTTP");
      link.disconnect();
      names.set(name, () => sleep(600).then(() => ["127.0.0.1"]));
      const attempt = () =>
        store.ask({ lock: "over HTTP", request: { kind: "release", nonce: 1n }, signal: AbortSignal.timeout(500) });
      while (!(await attempt().catch(ignore))) t.signal.throwIfAborted();
    };
    await Promise.all(gateways.map(through));
  });
});

describe("a silent connection", { concurrency: true }, () => {
  test("of a pg.Pool costs one attempt, however many there are", limit, async (t) => {
    for (const options of [{ max: 1 }, { max: 1, pipeline: true }, { max: 4 }]) {
      const link = await linkTo(t, database.port);
      const pool = poolOver(link, options);
      const store = postgres(pool, quiet);
      await Promise.all([take(store, "checked"), ...[1, 2, 3].map(() => pool.query("SELECT 1"))]);
      link.forget();
      await assert.rejects(ask(store, "pooled", 50), { failure: { kind: "unknown" } });
      assert.equal((await ask(store, "pooled")).kind, "granted");
      await pool.end();
    }
  });

  test("that fills a pool is reported, and the statement that waited is never sent", limit, async (t) => {
    const [pool, warnings] = [poolOver(await linkTo(t, database.port), { max: 1 }), []];
    const store = postgres(pool, { onWarning: (text) => warnings.push(text) });
    await take(store, "unsent");
    // Ahead of the clock, each grant adds exactly 1.
    const ahead = 2n ** 60n;
    await pool.query("UPDATE tenure_v1_lease SET token = $1 WHERE name = 'unsent'", [ahead]);
    const borrowed = (await pool.connect()).on("error", ignore);
    await assert.rejects(ask(store, "unsent", 50), { failure: { kind: "notSent" } });
    borrowed.release();
    assert.equal(await take(store, "unsent", { ifAvailable: true }), ahead + 1n);
    assert.match(warnings.at(-1), /connectionTimeoutMillis/);
  });

  /** For each client: its store, its server, the options that its warning names, and a function that opens it. */
  const shared = {
    ioredis: [
      redis,
      cache,
      { socketTimeout: 5000 },
      ({ host }, options) => new Redis(`redis://${host}`, options).on("error", ignore),
    ],
    "node-redis": [
      redis,
      cache,
      { pingInterval: 1000, socket: { socketTimeout: 3000, reconnectStrategy: 500 } },
      ({ host }, options) =>
        createClient({ url: `redis://${host}`, ...options })
          .on("error", ignore)
          .connect(),
    ],
    "postgres.js": [
      postgres,
      database,
      { query_timeout: 5 },
      (link, options) => postgresJs(postgresUrl(link), { max: 1, ...options }),
    ],
    "pg.Client": [
      postgres,
      database,
      undefined,
      (link) => new pg.Client(postgresUrl(link)).on("error", ignore).connect(),
    ],
  };
  for (const [name, [storeOf, { port }, remedy, open]] of Object.entries(shared)) {
    async function silenced(t, options) {
      const [link, warnings] = [await linkTo(t, port), []];
      const client = await open(link, options);
      t.after(() => void (client.destroy ?? client.disconnect ?? client.end).call(client));
      const store = storeOf(client, { onWarning: (text) => /timed out/.test(text) && warnings.push(text) });
      await take(store, t.name);
      link.forget();
      await assert.rejects(ask(store, t.name, 50), { kind: "unreachable" });
      return { store, warnings };
    }

    test(`of ${name} gets one warning that names the option`, limit, async (t) => {
      const { store, warnings } = await silenced(t, {});
      assert.match(warnings[0], storeOf === redis ? /socketTimeout/ : /query_timeout/);
      await assert.rejects(ask(store, name, 50), /in time/);
      assert.equal(warnings.length, 1);
    });

    if (!remedy) continue;
    test(`of ${name} is replaced with that option`, limit, async (t) => {
      const { store, warnings } = await silenced(t, remedy);
      assert.ok(await take(store, name, { signal: t.signal }));
      assert.deepEqual(warnings, []);
    });
  }

  test("for wake-ups is replaced after a timeout", limit, async (t) => {
    const { port, url, cli } = await startRedis();
    const link = await linkTo(t, port);
    const subscribers = async () => (await cli("client", "list", "type", "pubsub")).match(/^id=/gm)?.length;
    await ask(redis(url, quiet), "a");
    take(`redis://${link.host}`, "a", { signal: t.signal }).catch(ignore);
    await until(subscribers);
    link.forget();
    await until(async () => (await subscribers()) > 1);
  });
});
