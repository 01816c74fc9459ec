// The order in which a store sends its requests, when there are more than it can send at once.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";

import pg from "pg";
import postgresJs from "postgres";
import { LockManager, PostgresFence, etcd, postgres, redis } from "tenure";

import { quiet, until } from "./behaviour/helpers.mjs";
import { startEtcd, startPostgres, startRedis } from "./servers.mjs";

const limit = { timeout: 120_000 };
const TERM = 600_000_000;
const BURST = 600;

const [{ url }, redisServer, etcdServer] = await Promise.all([startPostgres(), startRedis(), startEtcd()]);
const observer = new pg.Pool({ connectionString: url, allowExitOnIdle: true }).on("error", () => {});
await postgres(observer).init();

function pgPool(t) {
  const pool = new pg.Pool({ connectionString: url, max: 2 }).on("error", () => {});
  t.after(() => pool.end());
  return pool;
}

async function pgClient(t, options = {}) {
  const client = new pg.Client({ connectionString: url, ...options });
  t.after(() => client.end());
  await client.connect();
  return client;
}

/** The clients that have no further connection for renewals. */
const plainClients = {
  "a pg.Client": pgClient,
  "postgres.js"(t) {
    const sql = postgresJs(url, { max: 2, onnotice() {} });
    t.after(() => sql.end({ timeout: 0 }));
    return sql;
  },
  "a query function"(t) {
    const pool = pgPool(t);
    return { query: (text, values) => pool.query(text, values) };
  },
};
const clients = { ...plainClients, "a pg.Pool": pgPool };

/** Returns a `fetch` that queues what exceeds six requests, as a browser does. */
function browsersFetch() {
  const lanes = Array.from({ length: 6 }, () => Promise.resolve());
  let count = 0;
  return (...request) => {
    const lane = count++ % lanes.length;
    const response = lanes[lane].then(() => fetch(...request));
    lanes[lane] = response.catch(() => {});
    return response;
  };
}

const stores = {
  Redis: () => redis(redisServer.url, quiet),
  etcd: () => etcd(`http://${etcdServer.host}`, { ...quiet, fetch: browsersFetch() }),
};
for (const [title, connect] of Object.entries(clients)) stores[title] = async (t) => postgres(await connect(t), quiet);

/** Sends requests about a new lock. Only `signal` times them out, so that no result depends on the machine's speed. */
function newLock(store, signal = AbortSignal.timeout(100_000)) {
  const nonce = BigInt(`0x${randomBytes(16).toString("hex")}`);
  const name = `lock ${nonce}`;
  const ask = (request, more) => store.ask({ lock: name, request: { nonce, ...request }, signal, hint() {}, ...more });
  return {
    name,
    acquire: (more) => ask({ kind: store.waiting === "queue" ? "enqueue" : "acquire", term: TERM, block: false }, more),
    renew: () => ask({ kind: "renew", term: TERM }),
    release: () => ask({ kind: "release" }),
  };
}

async function countLeases(prefix) {
  const { rows } = await observer.query("SELECT count(*) FROM tenure_v1_lease WHERE starts_with(name, $1)", [prefix]);
  return Number(rows[0].count);
}

for (const [title, connect] of Object.entries(stores)) {
  test(`on ${title}, a renewal and a release pass a burst of acquires`, limit, async (t) => {
    const store = await connect(t);
    t.after(() => store.close());
    const [kept, released] = [newLock(store), newLock(store)];
    await kept.acquire();
    await released.acquire();
    // A connection that is still opening would be slower than those of the burst.
    await Promise.all(Array.from({ length: 40 }, () => newLock(store).acquire()));

    let answered = 0;
    const burst = Array.from({ length: BURST }, async () => {
      await newLock(store).acquire();
      answered++;
    });
    // An acquire takes more microtasks to reach the client. No reply arrives meanwhile.
    await new Promise(process.nextTick);
    const replies = await Promise.all([kept.renew(), released.release()]);
    const ahead = answered;
    await Promise.all(burst);

    assert.deepEqual([replies[0].kind, replies[1].kind], ["renewed", "released"]);
    assert.ok(ahead < BURST * 0.75, `${ahead} acquires were answered first`);
  });
}

for (const [title, connect] of Object.entries(clients)) {
  test(`on ${title}, an acquire that is too late is not sent, and names the overload`, limit, async (t) => {
    const store = postgres(await connect(t), quiet);
    await newLock(store).acquire();

    const ahead = Array.from({ length: 100 }, () => newLock(store).acquire());
    const late = newLock(store);
    const expected = { kind: "overloaded", failure: { kind: "notSent" }, message: /^overloaded: .* PostgreSQL/ };
    await assert.rejects(late.acquire({ timeLeft: 1 }), expected);
    await Promise.all(ahead);
    assert.equal(await countLeases(late.name), 0);
  });
}

test("callers that give up while they are held back cost no statement, and learn of the overload", limit, async (t) => {
  const client = await pgClient(t);
  const locks = new LockManager(postgres(client, quiet), { onError() {}, ttl: 600_000 });
  await locks.request("first", () => {});
  const query = t.mock.method(client, "query");

  const callers = Array.from({ length: 100 }, () => new AbortController());
  const giveUp = () => callers.forEach((caller) => caller.abort());
  const first = locks.request("first", giveUp);
  const others = callers.map(({ signal }, number) => locks.acquire(`gave up ${number}`, { signal }));
  const results = await Promise.allSettled(others);
  await first;

  // The acquire after the first may have been sent, and is then released before and after its reply.
  assert.ok(query.mock.callCount() <= 5, `${query.mock.callCount()} statements`);
  assert.deepEqual(new Set(results.slice(1).map(({ reason }) => reason.cause.kind)), new Set(["overloaded"]));
});

test("the oldest acquire goes first, but the newest once the oldest has given up", limit, async (t) => {
  const store = postgres(await pgClient(t), quiet);
  await newLock(store).acquire();

  // The first is sent at once, and the others are held back.
  const orderWithout = async (givesUp) => {
    const order = [];
    const callers = Array.from({ length: 5 }, () => new AbortController());
    const acquires = callers.map(async ({ signal }, number) => {
      await newLock(store, signal).acquire();
      order.push(number);
    });
    callers[givesUp].abort();
    await Promise.allSettled(acquires);
    return order;
  };

  assert.deepEqual(await orderWithout(1), [0, 4, 3, 2]);
  assert.deepEqual(await orderWithout(2), [0, 1, 3, 4]);
});

/** Runs `work` while another transaction has the row of `fence`. */
async function whileAdmitted(t, fence, work) {
  const writer = await pgClient(t);
  await writer.query("BEGIN");
  await fence.admit(writer, 1n);
  await work();
  await writer.query("COMMIT");
}

async function isBlocked() {
  const { rowCount } = await observer.query("SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'");
  return rowCount > 0;
}

for (const [title, connect] of Object.entries(clients)) {
  test(`on ${title}, fence calls that wait for a row let a renewal and a release pass`, limit, async (t) => {
    const client = await connect(t);
    const lock = newLock(postgres(client, quiet));
    await lock.acquire();

    const fence = new PostgresFence(lock.name);
    let installs;
    await whileAdmitted(t, fence, async () => {
      installs = Promise.all([fence.install(client, 2n), fence.install(client, 2n), fence.installRead(client, 2n)]);
      await until(isBlocked);
      assert.equal((await lock.renew()).kind, "renewed");
      assert.equal((await lock.release()).kind, "released");
    });
    await installs;
    await assert.rejects(fence.install(client, 1n), { name: "StaleTokenError" });
  });
}

for (const setting of ["lock_timeout", "statement_timeout"]) {
  test(`the session's ${setting} limits a fence call that waits in slices`, limit, async (t) => {
    const client = await pgClient(t, { [setting]: 5_000 });
    postgres(client, quiet);

    const fence = new PostgresFence(setting);
    await whileAdmitted(t, fence, async () => {
      const started = performance.now();
      await assert.rejects(fence.install(client, 2n), { code: "55P03" });
      assert.ok(performance.now() - started >= 5_000);
    });
  });
}

test("on a pg.Client, the record of a period gives up on a locked row", limit, async (t) => {
  const store = postgres(await pgClient(t), quiet);
  await whileAdmitted(t, new PostgresFence("period"), () =>
    assert.rejects(store.raiseFence("period", 2n, AbortSignal.timeout(100_000)), { code: "55P03" }),
  );
});
