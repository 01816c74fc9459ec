// Batches of acquires and releases, on Redis and PostgreSQL.
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { Client } from "pg";
import { LockManager, redis } from "tenure";

import { acquireEach, newNames, onPostgres, onRedis, releaseEach } from "./batch-sites.mjs";
import { deferred, quiet, until } from "./behaviour/helpers.mjs";
import { startPostgres, startRedis } from "./servers.mjs";

const [redisServer, postgresServer] = await Promise.all([startRedis(), startPostgres()]);

/** In ms. */
const RESERVATION_TTL = 2_000;

const SITES = {
  Redis: (t) => onRedis(t, redisServer.url),
  PostgreSQL: (t) => onPostgres(t, postgresServer.url),
};

const tryEach = (locks, names) => names.map((name) => locks.acquire(name, { ifAvailable: true }));
const summary = (messages) => messages.map(({ kind, size }) => `${kind} ${size}`);

/** Acquires and releases five locks at once, and checks every result. */
async function cycle(locks, names = newNames(5)) {
  const leases = await Promise.all(tryEach(locks, names));
  assert.deepEqual(await releaseEach(leases), Array(names.length).fill(true));
}

/** Returns a manager with `around(call, send)` in front of each request to `store`. */
function managerAround(store, around, ttl = 600_000) {
  return new LockManager({ ...store, ask: (call) => around(call, () => store.ask(call)) }, { ttl, onError() {} });
}

async function connectTo(t, url) {
  const client = new Client(url);
  await client.connect();
  t.after(() => client.end());
  return client;
}

for (const [server, open] of Object.entries(SITES)) {
  describe(server, () => {
    test("requests that are ready together share a batch, and each gets its own reply", async (t) => {
      const { locks, traffic } = await open(t);
      const other = await open(t);
      const names = newNames(6);
      const taken = await other.locks.acquire(names[3]);

      const leases = await Promise.all(tryEach(locks, names));
      assert.deepEqual(leases.map(Boolean), [true, true, true, false, true, true]);
      assert.deepEqual(await Promise.all(tryEach(other.locks, names)), Array(6).fill(null));
      assert.deepEqual(await releaseEach(leases.filter(Boolean)), Array(5).fill(true));
      assert.deepEqual(summary(traffic.batches), ["acquire 5", "release 4"]);

      await taken.release();
      await cycle(other.locks, names);
    });

    test("a release and the next acquire of its lock are in separate batches", async (t) => {
      const { locks, store, traffic } = await open(t);
      const names = newNames(4);
      const leases = await acquireEach(locks, names);
      traffic.sent.length = 0;

      const [, next] = await Promise.all([releaseEach(leases), acquireEach(new LockManager(store), names)]);
      assert.deepEqual(summary(traffic.batches).slice(0, 2).sort(), ["acquire 4", "release 3"]);
      await releaseEach(next);
    });

    test("the release of a cancelled caller follows its acquire, and leaves the lock free", async (t) => {
      const { locks, traffic } = await open(t);
      const other = await open(t);
      const [name, ...names] = newNames(4);
      const caller = new AbortController();
      const gate = traffic.holdNextBatch();
      const others = acquireEach(locks, names);
      const cancelled = assert.rejects(locks.acquire(name, { signal: caller.signal }));
      await gate.reached;

      traffic.sent.length = 0;
      caller.abort();
      // A release that did not wait would be sent before these have their replies. Redis's one connection keeps the order.
      await cycle(other.locks);
      assert.deepEqual(summary(traffic.sent), server === "Redis" ? ["other 1"] : []);

      gate.open();
      await cancelled;
      await until(async () => (await tryEach(other.locks, [name])[0])?.release());
      assert.deepEqual(await releaseEach(await others), [true, true, true]);
    });

    test("a batch that hangs, with a cancelled caller, delays no renewal", async (t) => {
      const { locks, store, traffic } = await open(t);
      const gate = traffic.holdNextBatch();
      const renewals = [];
      const noteRenewal = ({ request }, send) => {
        const reply = send();
        if (request.kind === "renew") renewals.push(reply);
        return reply;
      };
      const holder = managerAround(store, noteRenewal, 12_000);
      const held = [await holder.acquire(...newNames(1)), await holder.acquire(...newNames(1))];

      const caller = new AbortController();
      const others = acquireEach(locks, newNames(3));
      const cancelled = assert.rejects(locks.acquire(...newNames(1), { signal: caller.signal }));
      await gate.reached;
      caller.abort();
      await until(() => renewals.length >= 2);
      for (const renewal of renewals.slice(0, 2)) assert.equal((await renewal).kind, "renewed");

      gate.open();
      await cancelled;
      await releaseEach([...held, ...(await others)]);
    });

    test("another client gets turns at a lock that many tasks keep busy", async (t) => {
      const { locks, traffic } = await open(t);
      const other = await open(t);
      const names = newNames(3);
      let isOver = false;
      const work = async (name) => {
        while (!isOver) await locks.request(name, () => {});
      };
      const tasks = names.flatMap((name) => Array.from({ length: 4 }, () => work(name)));
      await until(() => traffic.batches.length > 0);

      const tokens = [];
      for (let turn = 0; turn < 5; turn++) tokens.push(await other.locks.request(names[1], ({ token }) => token));
      isOver = true;
      await Promise.all(tasks);
      assert.equal(new Set(tokens).size, 5);
    });

    test("a newcomer in a batch leaves a reserved lock to its waiter", async (t) => {
      const { locks, store } = await open(t);
      const other = await open(t);
      const [name] = newNames(1);
      const held = await locks.acquire(name);

      // Once it has reserved the lock, the waiter gets no reply, so that the lock stays free.
      const reserved = deferred();
      const resumed = deferred();
      const waiter = managerAround(other.store, async ({ request, caller }, send) => {
        const sentAt = performance.now();
        const reply = await send();
        if (request.kind !== "acquire" || !caller.wait?.cancelReservation) return reply;

        reserved.resolve(sentAt);
        await resumed.promise;
        return reply;
      });
      const waiting = waiter.request(name, () => {});
      const reservedAt = await reserved.promise;
      await held.release();

      const firstReply = deferred();
      const newcomer = managerAround(store, async ({ lock }, send) => {
        const reply = await send();
        if (lock === name) firstReply.resolve(reply.kind);
        return reply;
      });
      const arriving = [...newNames(2), name].map((one) => newcomer.request(one, () => {}));
      const kind = await firstReply.promise;
      const mayHaveExpired = performance.now() >= reservedAt + RESERVATION_TTL;

      resumed.resolve();
      await Promise.all([waiting, ...arriving]);
      if (mayHaveExpired) t.skip("the reservation may have expired");
      else assert.equal(kind, "busy");
    });

    test("one name twice in a batch has one holder", async (t) => {
      const { store, traffic } = await open(t);
      const [first, name] = newNames(2);
      const leases = await Promise.all([first, name, name].flatMap((one) => tryEach(new LockManager(store), [one])));
      assert.deepEqual(summary(traffic.batches), ["acquire 2"]);
      assert.equal(leases.slice(1).filter(Boolean).length, 1);
      await releaseEach(leases.filter(Boolean));
    });
  });
}

describe("only Redis", () => {
  test("a key of another type fails only its own request", async (t) => {
    const { locks, traffic, failedLocks } = await SITES.Redis(t);
    const names = newNames(4);
    await redisServer.cli("hset", names[2], "field", "value");

    const results = await Promise.allSettled(tryEach(locks, names));
    assert.deepEqual(
      results.map(({ value }) => Boolean(value)),
      [true, true, false, true],
    );
    assert.match(results[2].reason.cause.message, /WRONGTYPE/);
    assert.deepEqual(summary(traffic.batches), ["acquire 3"]);
    assert.deepEqual([...failedLocks], [names[2]]);
  });

  test("after NOSCRIPT the requests go alone, and the next batch runs", async (t) => {
    const { locks, traffic, failedLocks } = await SITES.Redis(t);
    await redisServer.cli("script", "flush");
    await cycle(locks);

    traffic.sent.length = 0;
    await cycle(locks);
    assert.deepEqual(summary(traffic.sent), ["acquire 1", "acquire 4", "other 1", "release 4"]);
    assert.deepEqual([...failedLocks], []);
  });

  test("a key that the user may not touch fails only its own request", async (t) => {
    const commands = "+evalsha +eval +get +set +incr +pttl +pexpire +del +publish +subscribe +unsubscribe +time +info";
    await redisServer.cli(...`acl setuser app on >secret &__tenure:* ~lock:* ~__tenure:* ${commands}`.split(" "));
    const { locks, traffic, failedLocks } = await onRedis(t, redisServer.url, {
      client: { username: "app", password: "secret" },
    });

    const results = await Promise.allSettled(tryEach(locks, [...newNames(2), "forbidden", ...newNames(1)]));
    assert.deepEqual(
      results.map(({ value }) => Boolean(value)),
      [true, true, false, true],
    );
    assert.equal(results[2].reason.cause.kind, "permission");

    traffic.sent.length = 0;
    await cycle(locks);
    assert.deepEqual(summary(traffic.sent), ["acquire 1", "acquire 4", "other 1", "release 4"]);
    assert.deepEqual([...failedLocks], ["forbidden"]);
  });

  test("a server that does not show that it is a single one gets no batch", async (t) => {
    const editAnswer = (answer) => (typeof answer === "string" ? answer.replace("redis_mode:standalone", "") : answer);
    const { locks, traffic } = await onRedis(t, redisServer.url, { editAnswer });
    await cycle(locks);
    assert.deepEqual(traffic.batches, []);
  });

  test("after a reply with too few parts, no caller gets the token of another", async (t) => {
    let isBroken = false;
    const editAnswer = (answer) => {
      if (!isBroken || !answer.includes(",")) return answer;
      isBroken = false;
      return answer.replace(/^[^,]*,/, "");
    };
    const { locks } = await onRedis(t, redisServer.url, { editAnswer });
    isBroken = true;

    const errors = [];
    const onError = (error) => errors.push(error.message);
    const leases = await Promise.all(newNames(4).map((name) => locks.acquire(name, { onError })));
    assert.match(errors.join(), /not one that Tenure's script returns/);
    for (const { name, token } of leases) assert.ok((await redisServer.cli("get", name)).endsWith(`:${token}`));
  });

  for (const [setting, options] of Object.entries({
    "a prefix": { store: { prefix: "app:" } },
    "the client's own prefix": { client: { keyPrefix: "app:" } },
    "counted tokens": { store: { tokens: "counter" } },
  })) {
    test(`with ${setting}, a batch has the keys, tokens and TTL of single requests`, async (t) => {
      const server = await startRedis();
      const { locks, store, traffic } = await onRedis(t, server.url, options);
      const names = newNames(3);
      const leases = await acquireEach(locks, names);
      assert.deepEqual(summary(traffic.sent), ["acquire 1", "acquire 2"]);

      const prefix = setting.includes("prefix") ? "app:" : "";
      const rival = new LockManager(store);
      for (const { name, token } of leases) {
        const key = await server.cli("keys", `${prefix}*${name}`);
        assert.equal(await rival.acquire(name, { ifAvailable: true }), null);
        assert.match(await server.cli("get", key), new RegExp(`^[0-9a-f]{32}:${token}$`));
        assert.ok(Number(await server.cli("pttl", key)) > 300_000);
        assert.equal(token < 1_000n, setting === "counted tokens");
      }
      assert.equal(await server.cli("get", `${prefix}__tenure:1:token`), `${leases[2].token}`);
    });
  }

  test("closing leaves no lock of a batch that the server answers late", async () => {
    const server = await startRedis();
    const store = redis(server.url, quiet);
    const locks = new LockManager(store, { ttl: 600_000, onError() {} });
    await cycle(locks);
    await cycle(locks);
    const pid = Number(/process_id:(\d+)/.exec(await server.cli("info", "server"))[1]);
    await server.cli("config", "resetstat");

    process.kill(pid, "SIGSTOP");
    const waits = Promise.allSettled(newNames(4).map((name) => locks.acquire(name)));
    await new Promise(setImmediate);
    await store.close();
    process.kill(pid, "SIGCONT");
    await waits;

    await until(async () => (await server.cli("info", "commandstats")).includes("cmdstat_evalsha"));
    await until(async () => (await server.cli("keys", "lock:*")) === "");
  });

  test("the built-in client sends batches", async (t) => {
    const server = await startRedis();
    const locks = new LockManager(redis(server.url, quiet));
    t.after(() => locks.close());
    await cycle(locks);
    await cycle(locks);

    await server.cli("config", "resetstat");
    await cycle(locks, newNames(9));
    assert.match(await server.cli("info", "commandstats"), /cmdstat_evalsha:calls=4,/);
  });
});

describe("only PostgreSQL", () => {
  test("a row with the last token fails only its own request", async (t) => {
    const { locks, pool, traffic, failedLocks } = await SITES.PostgreSQL(t);
    const names = newNames(4);
    await cycle(locks, [names[2]]);
    await pool.query("UPDATE tenure_v1_lease SET token = 9223372036854775807 WHERE name = $1", [names[2]]);

    const results = await Promise.allSettled(tryEach(locks, names));
    assert.deepEqual(
      results.map(({ value }) => Boolean(value)),
      [true, true, false, true],
    );
    assert.equal(results[2].reason.cause.code, "22003");
    assert.deepEqual(summary(traffic.batches), ["acquire 3"]);
    assert.deepEqual([...failedLocks], [names[2]]);
  });

  test("a row that another session has locked delays only its own release", async (t) => {
    const { locks, traffic } = await SITES.PostgreSQL(t);
    const leases = await acquireEach(locks, newNames(4));
    const session = await connectTo(t, postgresServer.url);
    await session.query("BEGIN");
    await session.query("SELECT FROM tenure_v1_lease WHERE name = $1 FOR UPDATE", [leases[3].name]);

    const releases = leases.map((lease) => lease.release());
    assert.deepEqual(await Promise.all(releases.slice(0, 3)), [true, true, true]);
    assert.deepEqual(summary(traffic.batches), ["acquire 3", "release 3"]);
    await session.query("COMMIT");
    await releases[3];
    await until(async () => (await tryEach(locks, [leases[3].name])[0])?.release());
  });

  test("a row that another session has locked delays only its own acquire", async (t) => {
    const { locks, traffic } = await SITES.PostgreSQL(t);
    const names = newNames(4);
    await cycle(locks, [names[3]]);
    const session = await connectTo(t, postgresServer.url);
    await session.query("BEGIN");
    await session.query("SELECT FROM tenure_v1_lease WHERE name = $1 FOR UPDATE", [names[3]]);

    const acquires = names.map((name) => locks.acquire(name));
    await Promise.all(acquires.slice(0, 3));
    assert.deepEqual(summary(traffic.batches), ["acquire 3"]);
    await session.query("COMMIT");
    assert.deepEqual(await releaseEach(await Promise.all(acquires)), Array(4).fill(true));
  });

  test("a caller that leaves a batch before it has a connection is never sent", async (t) => {
    const { locks, pool } = await onPostgres(t, postgresServer.url, 1);
    const [name, ...names] = newNames(4);
    const onlyConnection = await pool.connect();
    const caller = new AbortController();
    const others = acquireEach(locks, names);
    const cancelled = assert.rejects(locks.acquire(name, { signal: caller.signal }));
    await new Promise(setImmediate);

    caller.abort();
    await cancelled;
    onlyConnection.release();
    assert.deepEqual(await releaseEach(await others), [true, true, true]);
    assert.equal((await pool.query("SELECT FROM tenure_v1_lease WHERE name = $1", [name])).rowCount, 0);
  });
});
