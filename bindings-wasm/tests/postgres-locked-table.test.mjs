// PostgreSQL while another session has locked a whole table, as `VACUUM FULL` does. A backend that waits for such a lock
// does not notice that its client has gone.
import assert from "node:assert/strict";
import { test } from "node:test";

import pg from "pg";
import postgresJs from "postgres";
import { LockManager, postgres } from "tenure";

import { quiet, until } from "./behaviour/helpers.mjs";
import { startPgbouncer, startPostgres } from "./servers.mjs";

const limit = { timeout: 120_000 };
const POOL_SIZE = 3;
const LOCKED = { kind: "overloaded", code: "55P03", message: /the table tenure_v1_lease is locked/ };

const { url, port } = await startPostgres();
const ADDRESSES = { directly: url, "behind PgBouncer": await startPgbouncer(port) };

const observer = new pg.Pool({ connectionString: url, max: 1, allowExitOnIdle: true }).on("error", () => {});
await postgres(observer).init();

function pgPool(t, connectionString, options = {}) {
  const pool = new pg.Pool({ connectionString, max: POOL_SIZE, ...options }).on("error", () => {});
  t.after(() => pool.end());
  return pool;
}

function sqlPool(t, address) {
  const sql = postgresJs(address, { max: POOL_SIZE, prepare: false, onnotice() {} });
  t.after(() => sql.end({ timeout: 0 }));
  return sql;
}

/** Runs `work` while `table` is locked. */
async function whileLocked(table, mode, work) {
  const administrator = new pg.Client(url);
  await administrator.connect();
  try {
    await administrator.query(`BEGIN; LOCK ${table} IN ${mode} MODE`);
    await work();
  } finally {
    await administrator.query("ROLLBACK");
    await administrator.end();
  }
}

async function blockedBackends() {
  const { rows } = await observer.query("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'");
  return Number(rows[0].count);
}

let requests = 0;

/** Sends the first request for a new lock. */
function acquire(store, signal = AbortSignal.timeout(60_000)) {
  const nonce = BigInt(++requests);
  const request = { kind: "acquire", nonce, term: 60_000_000, block: false };
  return store.ask({ lock: `lock ${requests}`, request, signal, hint() {} });
}

/** Sends `count` requests, and lets them time out once all of them are blocked at the server and `meanwhile` has run. */
async function timeOutAtTheServer(store, count, meanwhile = () => {}) {
  const timeout = new AbortController();
  const sent = Promise.allSettled(Array.from({ length: count }, () => acquire(store, timeout.signal)));
  await until(async () => (await blockedBackends()) === count);
  await meanwhile();
  timeout.abort(new DOMException("timed out", "TimeoutError"));
  assert.ok((await sent).every(({ status }) => status === "rejected"));
}

for (const [route, address] of Object.entries(ADDRESSES)) {
  for (const mode of ["ACCESS EXCLUSIVE", "SHARE"]) {
    test(`${route}, after a timeout nothing is sent while the table is locked in ${mode} mode`, limit, async (t) => {
      for (const client of [pgPool(t, address), sqlPool(t, address)]) {
        const store = postgres(client, quiet);
        await acquire(store);

        await whileLocked("tenure_v1_lease", mode, async () => {
          await timeOutAtTheServer(store, 1);
          for (let round = 0; round < 3; round++) {
            await Promise.all(Array.from({ length: 10 }, () => assert.rejects(acquire(store), LOCKED)));
          }
          assert.ok((await blockedBackends()) <= 1);
        });
        assert.equal((await acquire(store)).kind, "granted");
      }
    });
  }

  test(`${route}, a new client names the table and leaves no backend`, limit, async (t) => {
    await whileLocked("tenure_v1_lease", "ACCESS EXCLUSIVE", async () => {
      for (const client of [pgPool(t, address), sqlPool(t, address)]) {
        const locks = new LockManager(postgres(client, quiet), { ttl: 600_000, onError() {} });
        const error = await locks.request("new", { ifAvailable: true }, assert.fail).catch((thrown) => thrown);
        assert.match(error.message, LOCKED.message);
        assert.equal(await blockedBackends(), 0);
      }
    });
  });
}

test("pg's statements are cancelled, and the application's are not affected", limit, async (t) => {
  const pool = pgPool(t, url);
  const store = postgres(pool, quiet);
  await acquire(store);

  await whileLocked("tenure_v1_lease", "ACCESS EXCLUSIVE", async () => {
    await timeOutAtTheServer(store, POOL_SIZE);
    const own = await pool.query("SELECT pg_sleep(0.5), current_setting('lock_timeout') AS timeout");
    assert.equal(own.rows[0].timeout, "0");

    await until(async () => (await blockedBackends()) === 0);
    await assert.rejects(acquire(store), LOCKED);
  });
});

test("behind PgBouncer nothing is cancelled, and a crowd keeps fewer backends than the pool has", limit, async (t) => {
  const size = 6;
  let clients = 0;
  class Client extends pg.Client {
    constructor(options) {
      super(options);
      clients++;
    }

    // One of PgBouncer's random IDs in a thousand looks like that of a backend.
    get processID() {
      return -1;
    }
    set processID(_) {}
  }
  const pool = pgPool(t, ADDRESSES["behind PgBouncer"], { max: size, Client });
  let connections = 0;
  pool.on("connect", () => connections++);
  const store = postgres(pool, quiet);
  await acquire(store);

  await whileLocked("tenure_v1_lease", "ACCESS EXCLUSIVE", async () => {
    let queued;
    await timeOutAtTheServer(store, size - 1, async () => {
      queued = Promise.all(Array.from({ length: 30 }, () => assert.rejects(acquire(store), LOCKED)));
      await until(() => connections === size && pool.waitingCount > 0);
    });
    await queued;
    assert.equal(await blockedBackends(), size - 1);
  });

  assert.equal((await acquire(store)).kind, "granted");
  await until(() => clients === connections);
});

test("a statement that exceeds the pool's query_timeout is cancelled", limit, async (t) => {
  const store = postgres(pgPool(t, url, { query_timeout: 3_000 }), quiet);
  await acquire(store);

  await whileLocked("tenure_v1_lease", "ACCESS EXCLUSIVE", async () => {
    await assert.rejects(acquire(store), /read timeout/);
    await until(async () => (await blockedBackends()) === 0);
    await assert.rejects(acquire(store), LOCKED);
  });
});

test("a locked table of fences does not hold back leases", limit, async (t) => {
  const store = postgres(pgPool(t, url, { options: "-c lock_timeout=50" }), quiet);
  const raise = () => store.raiseFence("orders", 1n, AbortSignal.timeout(60_000));

  await whileLocked("tenure_v1_fence", "ACCESS EXCLUSIVE", async () => {
    await assert.rejects(raise(), { code: "55P03" });
    await assert.rejects(raise(), /the table tenure_v1_fence is locked/);
    assert.equal((await acquire(store)).kind, "granted");
  });
  await raise();
});

test("a wrapper that hides the server's error, or loses its connection, sends nothing either", limit, async (t) => {
  const pool = pgPool(t, url);
  let isDown = false;
  const query = (text, values) =>
    (isDown ? Promise.reject(new Error("reset")) : pool.query(text, values)).catch((cause) => {
      throw new Error("Failed query", { cause });
    });
  const store = postgres({ query }, quiet);
  await acquire(store);

  await whileLocked("tenure_v1_lease", "ACCESS EXCLUSIVE", async () => {
    await timeOutAtTheServer(store, 1);
    isDown = true;
    await assert.rejects(acquire(store), /reset/);
    isDown = false;
    await assert.rejects(acquire(store), LOCKED);
  });
});

test("after a probe has used up a request's time, the retry sends none", limit, async (t) => {
  const pool = pgPool(t, url);
  const sent = [];
  let timeout;
  const query = (text, values) => {
    sent.push(text.startsWith("DO") ? "probe" : "statement");
    if (!timeout || text.startsWith("DO")) return pool.query(text, values);

    timeout.abort(new DOMException("timed out", "TimeoutError"));
    return new Promise(() => {});
  };
  const store = postgres({ query }, quiet);
  await acquire(store);

  sent.length = 0;
  for (let attempt = 0; attempt < 3; attempt++) {
    timeout = new AbortController();
    await assert.rejects(acquire(store, timeout.signal), /in time/);
  }
  assert.deepEqual(sent, ["statement", "probe", "statement", "statement"]);
});

test("a statement that is answered late needs no probe after it", limit, async (t) => {
  const pool = pgPool(t, url);
  const query = t.mock.fn((text, values) => pool.query(text, values));
  const store = postgres({ query }, quiet);
  await acquire(store);

  await whileLocked("tenure_v1_lease", "ACCESS EXCLUSIVE", () => timeOutAtTheServer(store, 1));
  await query.mock.calls.at(-1).result;
  query.mock.resetCalls();

  assert.equal((await acquire(store)).kind, "granted");
  assert.equal(query.mock.callCount(), 1);
});

test("a single connection that waits for the table says what to check", limit, async (t) => {
  const client = new pg.Client(url);
  await client.connect();
  t.after(() => client.end());
  const store = postgres(client, quiet);
  await acquire(store);

  await whileLocked("tenure_v1_lease", "ACCESS EXCLUSIVE", async () => {
    await timeOutAtTheServer(store, 1);
    await assert.rejects(acquire(store, AbortSignal.timeout(200)), /whether the table tenure_v1_lease is locked/);
  });
  assert.equal((await acquire(store)).kind, "granted");
});

test("a client that cannot run the probe still takes locks", limit, async (t) => {
  const pool = pgPool(t, url);
  const query = (text, values) => (text.startsWith("DO") ? Promise.reject(new Error("no")) : pool.query(text, values));
  assert.equal((await acquire(postgres({ query }, quiet))).kind, "granted");
});
