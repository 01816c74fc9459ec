// What is particular to Redis: TLS, logins, the users' clients, fences and RedLock.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createPrivateKey } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { describe, test } from "node:test";
import { rootCertificates } from "node:tls";
import { fileURLToPath } from "node:url";
import { inspect, promisify } from "node:util";

import { RESP_TYPES, createClient } from "redis";
import { LockManager, RedisFence, redis, redlock } from "tenure";
import { breakLock, identify, status } from "tenure/admin";
import { Election } from "tenure/election";
import { memory } from "tenure/memory";

import { intercepted, quiet, until } from "./behaviour/helpers.mjs";
import { inner } from "./inner.mjs";
import { clients, targets } from "./redis-clients.mjs";
import { certificates, folder, freePort, startCluster, startRedis, startSentinel } from "./servers.mjs";

const limit = { timeout: 60_000 };
const take = (store, name = "a", options = {}) =>
  new LockManager(store, quiet).request(name, options, (lease) => lease.token);
const refusal = (store, name) => take(store, name).then(assert.fail, (error) => error.cause);

const shared = await startRedis();
const { paths, pem } = await certificates();
const tlsPort = await freePort();
const files = { "tls-cert-file": paths.cert, "tls-key-file": paths.key, "tls-ca-cert-file": paths.ca };
await startRedis({ "tls-port": tlsPort, ...files });
const encrypted = `rediss://127.0.0.1:${tlsPort}`;

describe("Redis", { concurrency: 4 }, () => {
  test("a private CA and a client certificate are taken from options or from the URL", limit, async () => {
    assert.ok(await take(redis(encrypted, { tls: pem, ...quiet })));
    assert.ok(await take(`${encrypted}?cacert=${paths.ca}&cert=${paths.cert}&key=${paths.key}`));
    assert.equal((await refusal(redis(encrypted, { tls: { ...pem, servername: "other" } }))).kind, "tls");
    assert.match((await refusal(redis(encrypted, { tls: { ca: pem.ca } }))).message, /certificate required/);
    assert.throws(() => redis(encrypted, { tls: { ca: paths.ca } }), /not a PEM/);
    assert.throws(() => redis(encrypted, { tls: { rejectUnauthorized: false } }), /always verified/);
    assert.throws(() => redis(shared.url, { tls: pem }), /rediss/);
  });

  test("a certificate file may have byte order marks, and an unusable one is named", limit, async () => {
    const file = join(folder(), "saved");
    const saved = (option, text) => {
      writeFileSync(file, text);
      const options = { cacert: paths.ca, cert: paths.cert, key: paths.key, [option]: file };
      return `${encrypted}?${new URLSearchParams(options)}`;
    };
    const locked = createPrivateKey(pem.key).export({
      type: "pkcs8",
      format: "pem",
      cipher: "aes128",
      passphrase: "word",
    });
    for (const [option, text, tls] of [
      ["cacert", `\uFEFF${rootCertificates[0]}\n\n\uFEFF${pem.ca}`],
      ["cacert", `${rootCertificates[0].trim()}${pem.ca}`],
      ["cacert", `${pem.ca}`.replaceAll(" CERT", " TRUSTED CERT")],
      ["cacert", "", { ca: pem.ca }],
      ["key", `\uFEFF${pem.key}`],
      ["key", locked, { passphrase: "word" }],
    ]) {
      assert.ok(await take(redis(saved(option, text), { tls, ...quiet }), "saved"));
    }
    for (const [option, text, cause] of [
      ["cacert", pem.key, "has no valid certificate in PEM format"],
      ["cert", "", "is empty"],
      ["key", `${pem.key}`.replaceAll("\n", " "), "has lost its line ends; PEM needs real line breaks"],
      ["key", locked, "has an encrypted private key, and `tls.passphrase` is missing or wrong"],
    ]) {
      const message = `${file} for the URL option \`${option}\` ${cause}`;
      assert.throws(() => redis(saved(option, text)), { message });
    }
  });

  test("a socket's URL and a password file work", limit, async () => {
    const [socket, file] = [join(folder(), "s"), join(folder(), "password")];
    await startRedis({ unixsocket: socket, requirepass: "p@ss" });
    writeFileSync(file, "p@ss\n");
    // Only clients of one database share a counter.
    assert.equal(await take(`redis+unix://${socket}?db=3&password_file=${file}&tokens=counter`), 1n);
    assert.equal(await take(`unix://:p%40ss@${socket}?db=3&tokens=counter`), 2n);
  });

  for (const [title, open] of Object.entries(targets)) {
    test(`${title}: an untrusted certificate and a wrong password are permanent`, limit, async (t) => {
      const untrusted = await refusal(redis(open(t, encrypted, { retryStrategy: () => 60_000 })));
      assert.deepEqual([untrusted.kind, untrusted.failure.permanent], ["tls", true]);
      const denied = await refusal(redis(open(t, shared.url.replace("//", "//nobody:hunter2@"))));
      assert.deepEqual([denied.kind, denied.code], ["authentication", "WRONGPASS"]);
      assert.match(denied.message, /invalid username-password pair/);
      assert.doesNotMatch(inspect(denied, { depth: null }), /hunter2/);
    });

    test(`${title}: the server is checked, and again after a reconnection`, limit, async (t) => {
      const { url, cli } = await startRedis();
      const store = redis(open(t, url), quiet);
      await take(store);
      await cli("config", "set", "maxmemory-policy", "allkeys-lru");
      await cli("client", "kill", "type", "normal");
      const { kind, message } = await refusal(store);
      assert.equal(kind, "unsafe_settings");
      assert.match(message, /allkeys-lru/);
    });

    test(`${title}: a lease and its waiter's subscription survive broken connections`, limit, async (t) => {
      const { url, cli } = await startRedis();
      const target = open(t, url);
      const lease = await new LockManager(redis(target, quiet)).acquire("a");
      const next = take(redis(target, quiet));
      const subscribed = () => until(async () => (await cli("pubsub", "numsub", "__tenure:1:free:a")).endsWith("1"));
      await subscribed();
      await cli("client", "kill", "type", "pubsub");
      await cli("client", "kill", "type", "normal");
      await cli("script", "flush");
      await subscribed();
      const { token } = lease;
      lease.check();
      await lease.release();
      assert.ok((await next) > token);
      await until(async () => (await cli("pubsub", "channels")) === "");
    });

    test(`${title}: a request that gave up during an outage never reaches the server`, limit, async (t) => {
      const port = await freePort();
      const store = redis(open(t, `redis://127.0.0.1:${port}`), { tokens: "counter", ...quiet });
      const error = await take(store, "early", { ifAvailable: true, ttl: 60_000 }).catch(({ cause }) => cause);
      assert.deepEqual([error.kind, error.failure.kind], ["unreachable", "notSent"]);
      await startRedis({}, port);
      assert.equal(await take(store), 1n);
    });

    test(`${title}: a fence rejects an older holder, and stores any bytes`, limit, async (t) => {
      const prefix = title === "built-in client" ? "" : "app:";
      const fence = new RedisFence(redis(open(t, shared.url, { keyPrefix: prefix }), quiet), title);
      const bytes = Uint8Array.from({ length: 200_000 }, (_, at) => at);
      const stale = { name: "StaleTokenError", offered: 33n, highest: 2n ** 62n };
      await fence.install(33n);
      await fence.write(33n, title, "old");
      await fence.install(2n ** 62n);
      await fence.write(2n ** 62n, title, bytes);
      await assert.rejects(fence.write(33n, title, "late"), stale);
      await assert.rejects(fence.install(33n), stale);
      const reader = clients.ioredis(t, shared.url);
      assert.deepEqual(new Uint8Array(await reader.getBuffer(prefix + title)), bytes);
      assert.equal(await reader.get(fence.key), `${2n ** 62n}`);
    });
  }

  test("node-redis may return Buffers, and must be open", limit, async (t) => {
    const mapping = { [RESP_TYPES.BLOB_STRING]: Buffer, [RESP_TYPES.MAP]: Map };
    const warnings = [];
    const client = clients["node-redis"](t, shared.url).withTypeMapping(mapping);
    assert.ok(await take(redis(client, { onWarning: (text) => warnings.push(text) }), "buffers"));
    assert.doesNotMatch(`${warnings}`, /refused|reveal/);
    assert.match((await refusal(redis(createClient({ url: shared.url })))).message, /connect it first/);
    assert.throws(() => redis({ get() {}, set() {} }), /ioredis or node-redis/);
    assert.throws(() => redis(client, { prefix: "a{" }), /hash tag/);
  });

  test("without the right to subscribe, waiters poll and say so", limit, async () => {
    await shared.cli("acl", "setuser", "deaf", "on", ">secret", "~*", "+@all", "resetchannels");
    const warnings = [];
    const lease = await new LockManager(shared.url, quiet).acquire("deaf");
    const next = take(
      redis(shared.url.replace("//", "//deaf:secret@"), { onWarning: (text) => warnings.push(text) }),
      "deaf",
    );
    await until(() => /waiters poll.*NOPERM/.test(`${warnings}`));
    await lease.release();
    assert.ok(await next);
  });

  test("a fair lock is granted in the order of arrival", limit, async () => {
    const lease = await new LockManager(`${shared.url}?queue=fair`, quiet).acquire("fair");
    const results = [];
    for (let waiter = 0; waiter < 6; waiter++) {
      await new Promise((queued) => {
        const store = intercepted(redis(shared.url, { queue: "fair", ...quiet }), (_, send) => send().finally(queued));
        results.push(take(store, "fair"));
      });
    }
    await lease.release();
    const tokens = await Promise.all(results);
    assert.ok(
      tokens.every((token, at) => at === 0 || token > tokens[at - 1]),
      `${tokens}`,
    );
  });

  test("a client pauses before it takes a lock again: after a wait, and now and then", limit, async () => {
    const { Courtesy } = await inner("stores/redis/courtesy");
    let now = 0;
    const courtesy = new Courtesy(() => now);
    const pausesAfterRelease = (name) => (courtesy.releasing(name), courtesy.pause(name) !== undefined);
    assert.equal(pausesAfterRelease("a"), false);
    courtesy.waiting("a");
    assert.deepEqual(["b", "a", "a"].map(pausesAfterRelease), [false, true, true]);
    const pausesAt = (time) => ((now = time), pausesAfterRelease("a"));
    assert.deepEqual([99, 101, 148, 150, 151].map(pausesAt), [true, false, false, true, false]);
  });

  test("a repeated request has its own TTL", limit, async () => {
    const locks = new LockManager(shared.url, quiet);
    const remaining = (ttl) => locks.request("repeated", { ttl }, () => shared.cli("pttl", "repeated"));
    assert.ok((await remaining(60_000)) <= 60_000);
    assert.ok((await remaining(600_000)) > 60_000);
  });

  test("a cluster is refused where it cannot work, also without INFO", limit, async (t) => {
    const [first, second] = await startCluster();
    const store = redis(clients.ioredis(t, first.url), quiet);
    // The slot of `b` is in the first half, and that of `a` in the second.
    assert.ok(await take(store, "b"));
    assert.match((await refusal(store, "a")).message, /cluster client/);
    assert.match((await refusal(redlock([first.url, second.url, shared.url], quiet))).message, /independent/);
    await second.cli("acl", "setuser", "default", "-info");
    assert.ok(await take(second.url, "a"));
  });

  test("a Sentinel's own address is refused", limit, async () => {
    assert.match((await refusal((await startSentinel(shared)).url)).message, /Sentinel/);
  });

  test("a RedLock outlasts a minority that fails or loses its data", limit, async () => {
    const servers = await Promise.all([1, 2, 3].map(() => startRedis()));
    const address = `redlock://${servers.map(({ host, port }) => `${host}:${port}`)}`;
    const urls = servers.map(({ url }) => url);
    assert.match((await refusal(redlock([urls[0], urls[1], `${urls[0]}/1`], quiet))).message, /same server/);
    // Several clients form the quorum at once.
    const [first] = (await Promise.all([1, 2, 3].map(() => take(address)))).toSorted().toReversed();
    await servers[0].cli("flushall");
    const second = await take(address);
    await servers[0].stop();
    assert.ok(first < second && second < (await take(address)));
    await startRedis({}, servers[0].port);
    await servers[1].cli("flushall");
    assert.match((await refusal(address)).message, /lost its data/);
    assert.throws(() => redlock(urls.slice(1)), RangeError);
    assert.throws(() => redlock(urls, { queue: "fair" }), /no queue/);
  });

  test("the names of Tenure's own keys are a TypeError, also while Redis is down", limit, async () => {
    const down = await Promise.all([1, 2, 3].map(async () => `redis://127.0.0.1:${await freePort()}`));
    const single = redis(down[0], quiet);
    const reserved = { name: "TypeError", message: /are reserved/ };

    for (const name of ["__tenure:x", "app:__tenure:1:token"]) {
      for (const store of [single, identify(single), redis(`${down[0]}?queue=fair`), redlock(down, quiet)]) {
        await assert.rejects(take(store, name), reserved);
        await assert.rejects(take(store, name, { limit: 2, slotsOnly: true }), reserved);
        await assert.rejects(new LockManager(store).acquireAll(["a", name]), reserved);
        assert.throws(() => new Election(store, name), reserved);
      }
      await assert.rejects(status(single, name), reserved);
      await assert.rejects(breakLock(single, name, 1n), reserved);
      assert.ok(await take(memory(), name));
    }
  });

  test("connections for wake-ups do not keep the process alive", limit, async () => {
    const script = fileURLToPath(new URL("pages/exits.mjs", import.meta.url));
    const args = process.versions.deno ? ["run", "-A", script] : [script];
    const { stdout } = await promisify(execFile)(process.execPath, [...args, (await startRedis()).url]);
    assert.equal(stdout.trim(), "3 subscribers");
  });
});
