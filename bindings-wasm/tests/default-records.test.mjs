// The record that a lease gets at its first renewal, on real servers.
import assert from "node:assert/strict";
import { hostname } from "node:os";
import { pid } from "node:process";
import { after, afterEach, describe, test } from "node:test";

import { Redis } from "ioredis";
import pg from "pg";
import connect from "postgres";
import { identify, status } from "tenure/admin";
import { Election } from "tenure/election";
import { editorList, http } from "tenure/http";
import { postgres } from "tenure/postgres";
import { LockManager, redis } from "tenure/redis";
import { lockEndpoint } from "tenure/server";
import { detach } from "tenure/ticket";

import { quiet, sleep, until } from "./behaviour/helpers.mjs";
import { skipper } from "./skip-time.mjs";

// Hooks run in order, and the clients must close before their servers.
after(() => Promise.all([operator.end(), pool.end(), single.end(), sql.end(), ioClient.disconnect()]));
const { startPostgres, startRedis } = await import("./servers.mjs");

const [database, server] = await Promise.all([startPostgres(), startRedis()]);
const operator = new pg.Pool({ connectionString: database.url });
const pool = new pg.Pool({ connectionString: database.url, max: 1 });
const single = new pg.Client(database.url);
const sql = connect(database.url, { max: 1, onnotice: assert.fail });
const ioClient = new Redis(server.url);
await single.connect();
await postgres(operator).init();

/** So long that only `timeOf` makes a renewal due, and that no machine is too slow for it. */
const TTL = 600_000;
const MAX_RECORDS = 64;
const limit = { timeout: 300_000 };

/** What the holders' hooks have heard. A request that is in flight when time is skipped times out, which is no fault. */
const complaints = [];
const strict = {
  ttl: TTL,
  onError: (error) => error.kind === "unreachable" || complaints.push(error),
  onWarning: (text) => complaints.push(text),
};
afterEach(() => assert.deepEqual(complaints.splice(0), []));

const inRedis = async () => (await ioClient.keys("*__tenure:1:holder:*")).length;
const inTable = async () => (await operator.query("SELECT FROM tenure_v1_holder")).rowCount;

/** Each store, and a function that counts the records in its server. */
const stores = {
  Redis: [redis(server.url, quiet), inRedis],
  "ioredis, fair": [redis(ioClient, { prefix: "a:", queue: "fair", ...quiet }), inRedis],
  "a pool of one": [postgres(pool, quiet), inTable],
  "a single client": [postgres(single, quiet), inTable],
  "postgres.js": [postgres(sql, quiet), inTable],
};

/** Returns a function that lets time pass for all leases, by default until their next renewal has been sent. */
function timeOf(t) {
  const skip = skipper(t);
  return async (milliseconds = TTL / 3 + 1_000) => {
    skip(milliseconds);
    // A lease looks at the clock once a second, and timers ring in order.
    await sleep(1_100);
  };
}

async function recorded(store, name) {
  let holder;
  await until(async () => ([holder] = (await status(store, name)).holders)[0]?.pid !== undefined);
  return holder;
}

/** Resolves once `store` has recorded another lease. Records are sent in order, so no earlier one is still to come. */
async function afterEarlierRecords(store, pass) {
  const locks = new LockManager(store, strict);
  const lease = await locks.acquire("witness");
  await pass();
  await recorded(store, "witness");
  await lease.release();
  await locks.close();
}

for (const [title, [store, count]] of Object.entries(stores)) {
  describe(title, () => {
    test("each kind of lease is recorded from its first renewal until its release", limit, async (t) => {
      const pass = timeOf(t);
      const locks = new LockManager(store, strict);
      const before = Date.now();
      const leases = [
        await locks.acquire("lock"),
        await locks.acquire("read", { mode: "shared" }),
        await locks.acquire("permit", { limit: 1 }),
        await locks.acquireAll(["one", "two"]),
      ];
      const granted = Date.now();
      assert.equal(await count(), 0);

      await pass();
      for (const name of ["lock", "read", "permit", "permit~slot~0", "one", "two"]) {
        const holder = await recorded(store, name);
        assert.deepEqual([holder.host, holder.pid], [hostname(), pid]);
        // The clock counts a step of the wall clock only beyond 20 ms.
        assert.ok(holder.since >= before - 50 && holder.since <= granted + 50, `${name} began at ${holder.since}`);
      }

      await Promise.all(leases.map((lease) => lease.release()));
      await locks.close();
      await until(async () => (await count()) === 0);
    });

    test("a long wait names the recorded holder, on one line", limit, async (t) => {
      const pass = timeOf(t);
      const warnings = [];
      const holders = new LockManager(store, strict);
      const labelled = new LockManager(identify(store, { label: "a\nb\u202e" }), strict);
      const leases = [await holders.acquire("read", { mode: "shared" }), await labelled.acquire("labelled")];
      await pass();
      const { token, since } = await recorded(store, "read");

      const locks = new LockManager(store, { ttl: TTL / 10, onWarning: (text) => warnings.push(text), onError() {} });
      const waits = Promise.allSettled([locks.acquire("read"), locks.acquire("labelled")]);
      await pass(TTL / 10);
      await until(() => warnings.length === 2);
      await locks.close();
      await waits;

      const [ofLabelled, ofReader] = warnings.toSorted();
      assert.ok(ofReader.endsWith(`held by pid ${pid} on ${hostname()} (token ${token}) since ${since.toISOString()}`));
      assert.match(ofLabelled, /^still waiting for "labelled" .* pid \d+ on .*, label "a\\x0ab\\u202e" \(token/);

      await Promise.all(leases.map((lease) => lease.release()));
      await holders.close();
      await operator.query("TRUNCATE tenure_v1_holder");
    });
  });
}

for (const title of ["Redis", "a pool of one"]) {
  const [store, count] = stores[title];

  describe(`${title}, in detail`, () => {
    test("identify: false turns it off, and identify() keeps its own record", limit, async (t) => {
      const locks = new LockManager(store, strict);
      const off = new LockManager(store, { ...strict, identify: false });
      const leases = [
        await locks.acquire("request", { identify: false }),
        await locks.acquire("permit", { identify: false, limit: 1 }),
        await off.acquire("manager"),
        await new LockManager(identify(store, { label: "mine" }), strict).acquire("wrapped"),
      ];
      await afterEarlierRecords(store, timeOf(t));

      assert.equal(await count(), 1);
      assert.equal((await recorded(store, "wrapped")).label, "mine");
      assert.throws(() => new LockManager(store, { identify: "no" }), /identify must be true or false/);
      await Promise.all(leases.map((lease) => lease.release()));
      await operator.query("TRUNCATE tenure_v1_holder");
    });

    test("it also ends with a leadership, a ticket and close", limit, async (t) => {
      const pass = timeOf(t);
      const locks = new LockManager(store, strict);
      const lease = await locks.acquire("detached");
      await locks.acquire("abandoned");
      const election = new Election(store, "leader", strict);
      await election.campaign("me", async () => {
        await pass();
        await until(async () => (await count()) === 3);
      });

      await detach(lease);
      await Promise.all([locks.close(), election.close()]);
      await until(async () => (await count()) === 0);
    });

    test("a lock endpoint shows none of it to a page", limit, async (t) => {
      const locks = new LockManager(store, strict);
      const lease = await locks.acquire("document");
      await timeOf(t)();
      await recorded(store, "document");

      const endpoint = lockEndpoint(store, { authorize: () => "alice", onError: assert.fail });
      const bodies = [];
      const fetch = async (url, init) => {
        const response = await endpoint(new Request(url, init));
        bodies.push(await response.clone().text());
        return response;
      };
      const page = http("http://127.0.0.1/locks", { fetch });
      assert.equal(await new LockManager(page).acquire("document", { ifAvailable: true }), null);
      assert.equal(await new Election(page, "document").leader(), null);
      const list = editorList(page, ["document"]);
      const unsubscribe = list.subscribe(() => {});
      await until(() => list.getSnapshot().editors.document);
      unsubscribe();

      for (const body of bodies) assert.doesNotMatch(body, new RegExp(`host|pid|since|${hostname()}|\\b${pid}\\b`));
      await lease.release();
      await locks.close();
    });
  });
}

/** Returns a pool, the statements that it has sent without repeats, and how many for records ran at once. */
function watchedPool() {
  const began = Date.now();
  const seen = { statements: new Set(), writes: 0, mostWrites: 0 };

  async function watch(query, text, values) {
    const isWrite = text.includes("tenure_v1_holder");
    if (isWrite) seen.mostWrites = Math.max(seen.mostWrites, ++seen.writes);
    try {
      const result = await query(text, values);
      // On a slow machine, a renewal may time out and be repeated.
      const renewal = Math.floor((Date.now() - began) / (TTL / 3));
      seen.statements.add(JSON.stringify([text, values, renewal]));
      return result;
    } finally {
      if (isWrite) seen.writes--;
    }
  }

  // The connection beside a full pool has this class too.
  class Client extends pg.Client {
    query(text, values) {
      return watch((...statement) => super.query(...statement), text, values);
    }
  }
  return { watched: new pg.Pool({ connectionString: database.url, Client }), seen };
}

/** Holds `total` leases through three renewals. `sent` returns how many requests the server has had. */
async function holdMany(t, total, store, count, sent) {
  const GROUP = 50;
  const pass = timeOf(t);
  const locks = new LockManager(store, strict);
  t.after(() => locks.close());
  await locks.request("first", () => {});
  const groups = [];
  for (let first = 0; first < total; first += GROUP) {
    groups.push(await Promise.all(Array.from({ length: GROUP }, (_, at) => locks.acquire(`many ${first + at}`))));
  }

  const before = await sent();
  for (const renewals of [1, 2, 3]) {
    await pass();
    await until(async () => (await sent()) - before >= renewals * total + MAX_RECORDS, 120);
    await until(async () => (await count()) === MAX_RECORDS);
  }

  for (const group of groups) await Promise.all(group.map((lease) => lease.release()));
  await until(async () => (await count()) === 0);
  // Without records or batches, it takes three renewals and a release for each.
  const ratio = ((await sent()) - before) / (4 * total);
  t.diagnostic(`${ratio} times the requests`);
  assert.ok(ratio <= 1.5, `${ratio} times the requests`);
}

test("2,000 leases on Redis get 64 records, and leave none", limit, (t) => {
  const sent = async () => Number(/cmdstat_evalsha:calls=(\d+)/.exec(await ioClient.info("commandstats"))[1]);
  return holdMany(t, 2_000, stores.Redis[0], inRedis, sent);
});

// A busy machine cannot answer 2,000 statements within their timeout.
test("200 leases on PostgreSQL get 64 records, one at a time, and leave none", limit, async (t) => {
  const { watched, seen } = watchedPool();
  t.after(() => watched.end());
  await holdMany(t, 200, postgres(watched, quiet), inTable, () => seen.statements.size);
  assert.equal(seen.mostWrites, 1);
});

test("leases that end together leave no record if the pool is ended next", limit, async (t) => {
  const own = new pg.Pool({ connectionString: database.url, max: 1 });
  const names = Array.from({ length: 20 }, (_, number) => `together ${number}`);
  const leases = await new LockManager(postgres(own, quiet), strict).acquireAll(names);
  await timeOf(t)();
  await until(async () => (await inTable()) === names.length);

  await leases.release();
  await own.end();
  assert.equal(await inTable(), 0);
});

test("a lease that was left out is recorded once there is room", limit, async (t) => {
  const pass = timeOf(t);
  const [store, count] = stores.Redis;
  const locks = new LockManager(store, strict);
  const others = await locks.acquireAll(Array.from({ length: MAX_RECORDS }, (_, number) => `other ${number}`));
  await pass();
  const late = await locks.acquire("late");
  await pass();
  await until(async () => (await count()) === MAX_RECORDS);
  assert.equal((await status(store, "late")).holders[0].pid, undefined);

  await others.release();
  await until(async () => (await count()) === 0);
  await pass();
  await recorded(store, "late");

  // Redis lets a record expire, so later renewals write it again.
  await ioClient.del(await ioClient.keys("*__tenure:1:holder:*"));
  await pass();
  await recorded(store, "late");
  await late.release();
  await locks.close();
});

for (const title of ["a pool of one", "a single client", "postgres.js"]) {
  test(`with ${title}, a locked table of holders delays no renewal, release or warning`, limit, async (t) => {
    const pass = timeOf(t);
    const [store] = stores[title];
    const locks = new LockManager(store, strict);
    const early = await locks.acquire("early");
    await pass();
    await recorded(store, "early");

    const blocker = await operator.connect();
    await blocker.query("BEGIN; LOCK tenure_v1_holder");
    const kept = await locks.acquire("kept");
    const warnings = [];
    const waiter = new LockManager(store, { ttl: TTL / 2, onWarning: (text) => warnings.push(text), onError() {} });
    const waiting = assert.rejects(waiter.acquire("kept"));
    try {
      for (let renewals = 0; renewals < 4; renewals++) await pass();
      await until(() => warnings.length === 1);
      assert.equal(await early.release(), true);
      kept.check();
    } finally {
      await blocker.query("ROLLBACK");
      blocker.release();
    }

    await waiter.close();
    await waiting;
    await pass();
    await recorded(store, "kept");
    await kept.release();
    await locks.close();

    // The lock's next record replaces the one that could not be deleted.
    const next = new LockManager(store, strict);
    await next.request("early", () => pass().then(() => recorded(store, "early")));
    await next.close();
    await until(async () => (await inTable()) === 0);
  });
}

test("close gives up a deletion that is not answered", limit, async (t) => {
  const own = new pg.Pool({ connectionString: database.url, max: 2 });
  const locks = new LockManager(postgres(own, quiet), { ...strict, onError() {} });
  await locks.acquire("unanswered");
  const pass = timeOf(t);
  await pass();
  await until(async () => (await inTable()) === 1);

  // The deletion waits for a connection, and must not be sent when one is free again.
  const taken = [await own.connect(), await own.connect()];
  const closing = locks.close();
  await pass(2_000);
  await closing;
  for (const client of taken) client.release();
  await until(() => own.waitingCount === 0 && own.idleCount === 2);

  assert.equal(await inTable(), 1);
  await own.end();
  await operator.query("TRUNCATE tenure_v1_holder");
});

test("a record that lands in the application's transaction does not abort it", limit, async (t) => {
  const client = new pg.Client(database.url);
  await client.connect();
  t.after(() => client.end());

  let hasLanded = false;
  async function query(text, values) {
    if (hasLanded || !text.includes("INSERT INTO tenure_v1_holder")) return client.query(text, values);
    await client.query("BEGIN READ ONLY");
    const result = await client.query(text, values).catch((error) => error);
    const { command } = await client.query("COMMIT");
    hasLanded = command;
    return result;
  }
  const lease = await new LockManager(postgres({ query }, quiet), strict).acquire("lands");
  await timeOf(t)();
  await until(() => hasLanded);

  assert.equal(hasLanded, "COMMIT");
  await lease.release();
});

test("records have one statement, which a client can prepare, and their values follow it", limit, async (t) => {
  const statements = new Set();
  function query(text, values) {
    if (text.includes("INSERT INTO tenure_v1_holder")) statements.add(text.replace(/; \/\*[^*]*\*\/$/, ""));
    return single.query({ text, values, queryMode: "extended" });
  }
  const pass = timeOf(t);
  const locks = new LockManager(postgres({ query }, quiet), strict);
  await operator.query("TRUNCATE tenure_v1_holder");

  for (const name of ["first", "second"]) {
    const lease = await locks.acquire(name);
    await pass();
    await until(async () => (await inTable()) === 1);
    await lease.release();
    await until(async () => (await inTable()) === 0);
  }
  assert.equal(statements.size, 1);
});

test("a reader's record removes those of readers that have ended, and no other", limit, async (t) => {
  const pass = timeOf(t);
  const [store] = stores["a pool of one"];
  const locks = new LockManager(store, strict);
  const crashed = await locks.acquire("readers", { mode: "shared", identify: false });
  await crashed.release();
  await operator.query(
    "INSERT INTO tenure_v1_holder (key, kind, token, info) VALUES (sha256('readers'), 'lease', 1, 'x')",
  );

  const leases = [
    await locks.acquire("readers", { mode: "shared" }),
    await locks.acquire("readers", { mode: "shared" }),
  ];
  await pass();
  await until(async () => (await status(store, "readers")).holders.every((holder) => holder.pid === pid));
  assert.equal(await inTable(), 2);

  await Promise.all(leases.map((lease) => lease.release()));
  await until(async () => (await inTable()) === 0);
});

test("a missing table or permission costs only the record", limit, async (t) => {
  const pass = timeOf(t);
  const warn = t.mock.method(console, "warn");
  await operator.query(`CREATE SCHEMA bare; CREATE USER limited PASSWORD 'limited';
    GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease TO limited`);
  await ioClient.acl("SETUSER", "limited", "on", "nopass", "+@all", "&*", "~denied", "~__tenure:1:token");
  const bare = new pg.Pool({ connectionString: database.url, options: "-c search_path=bare" });
  const limited = new pg.Pool({ connectionString: database.url.replace("//postgres", "//limited:limited") });
  t.after(() => Promise.all([bare.end(), limited.end()]));
  await postgres(bare).init();
  await bare.query("DROP TABLE tenure_v1_holder");

  const denied = [
    postgres(bare, quiet),
    postgres(limited, quiet),
    redis(server.url.replace("//", "//limited:x@"), quiet),
  ];
  const leases = await Promise.all(denied.map((store) => new LockManager(store, strict).acquire("denied")));
  await pass();
  await afterEarlierRecords(stores.Redis[0], pass);

  assert.deepEqual([await inTable(), await inRedis(), warn.mock.callCount()], [0, 0, 0]);
  assert.deepEqual(await Promise.all(leases.map((lease) => lease.release())), [true, true, true]);
});

for (const [place, global] of Object.entries({ "a page": "document", "a Worker": "WebSocketPair" })) {
  test(`${place} records nothing, even if it has a process`, limit, async (t) => {
    globalThis[global] = {};
    const store = postgres(pool, quiet);
    delete globalThis[global];

    const lease = await new LockManager(store, strict).acquire("private");
    await afterEarlierRecords(stores["a pool of one"][0], timeOf(t));
    assert.equal(await inTable(), 0);
    await lease.release();
  });
}
