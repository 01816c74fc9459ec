// The further connection on which renewals and releases go while the application has filled its `pg.Pool`.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

import pg from "pg";
import { postgres } from "tenure";

import { quiet, until } from "./behaviour/helpers.mjs";
import { startPostgres } from "./servers.mjs";

const limit = { timeout: 120_000 };
const POOL_SIZE = 2;
const TERM = 600_000_000;

const { url } = await startPostgres();
const observer = new pg.Pool({ connectionString: url, max: 1, allowExitOnIdle: true }).on("error", () => {});
await postgres(observer).init();
await observer.query("CREATE SCHEMA tenant; CREATE SCHEMA later; CREATE ROLE app SUPERUSER");

/** Returns a pool, and the clients that have been `created` from its options. */
function newPool(t, options = {}) {
  const created = [];
  class Client extends pg.Client {
    constructor(settings) {
      super(settings);
      created.push(this);
      this.on("end", () => (this.hasEnded = true));
    }
  }
  const settings = { connectionString: url, max: POOL_SIZE, idleTimeoutMillis: 0, Client };
  const pool = new pg.Pool({ ...settings, ...options }).on("error", () => {});
  t.after(() => pool.ending || pool.end());
  return { pool, created };
}

/** Sends requests that take their time, so that no result depends on the machine's speed. */
function lockOn(store, name) {
  const signal = AbortSignal.timeout(100_000);
  const ask = (request) => store.ask({ lock: name, request: { nonce: 1n, ...request }, signal, hint() {} });
  return {
    acquire: () => ask({ kind: "acquire", term: TERM, block: false }),
    renew: async () => (await ask({ kind: "renew", term: TERM })).kind,
    release: async () => (await ask({ kind: "release" })).kind,
  };
}

async function whileFull(pool, work) {
  const clients = await Promise.all(Array.from({ length: POOL_SIZE }, () => pool.connect()));
  try {
    await work();
  } finally {
    for (const client of clients) client.release();
  }
}

test("a pool with room gets no further connection", limit, async (t) => {
  const { pool, created } = newPool(t);
  const lock = lockOn(postgres(pool, quiet), t.name);
  await lock.acquire();

  assert.deepEqual([await lock.renew(), await lock.release()], ["renewed", "released"]);
  assert.equal(created.length, 1);
});

test("the stores of a full pool renew and release on one further connection", limit, async (t) => {
  const { pool, created } = newPool(t);
  const locks = [1, 2, 3].map((number) => lockOn(postgres(pool, quiet), `${t.name} ${number}`));
  for (const lock of locks) await lock.acquire();

  await whileFull(pool, async () => {
    assert.deepEqual(await Promise.all(locks.map((lock) => lock.renew())), ["renewed", "renewed", "renewed"]);
    assert.deepEqual(await Promise.all(locks.map((lock) => lock.release())), ["released", "released", "released"]);
  });
  assert.equal(created.length, POOL_SIZE + 1);
});

test("it is opened again after the server has ended it", limit, async (t) => {
  const { pool, created } = newPool(t);
  const lock = lockOn(postgres(pool, quiet), t.name);
  await lock.acquire();

  await whileFull(pool, async () => {
    await lock.renew();
    const spare = created.at(-1);
    await observer.query("SELECT pg_terminate_backend($1)", [spare.processID]);
    await until(() => spare.hasEnded);
    assert.equal(await lock.renew(), "renewed");
  });
});

test("a renewal that waits for it is sent although it fails in use", limit, async (t) => {
  const { pool, created } = newPool(t);
  const [first, second] = [1, 2].map((number) => lockOn(postgres(pool, quiet), `${t.name} ${number}`));
  await first.acquire();
  await second.acquire();

  await whileFull(pool, async () => {
    await first.renew();
    const inFlight = first.renew();
    const waiting = second.renew();
    created.at(-1).connection.stream.destroy();

    await assert.rejects(inFlight, { kind: "unreachable" });
    assert.equal(await waiting, "renewed");
  });
});

for (const [owner, close] of Object.entries({ pool: (pool) => pool.end(), store: (_, store) => store.close() })) {
  test(`it is closed with the ${owner}`, limit, async (t) => {
    const { pool, created } = newPool(t);
    const store = postgres(pool, quiet);
    const lock = lockOn(store, t.name);
    await lock.acquire();
    await whileFull(pool, lock.renew);

    await close(pool, store);
    await until(() => created.at(-1).hasEnded);
  });
}

for (const setting of ["search_path = tenant", "ROLE app", "synchronous_commit = remote_apply"]) {
  test(`it is not used if the pool's set-up has SET ${setting}`, limit, async (t) => {
    const { pool, created } = newPool(t, { onConnect: (client) => client.query(`SET ${setting}`) });
    const store = postgres(pool, quiet);
    if (setting.includes("tenant")) await store.init();
    const lock = lockOn(store, t.name);
    await lock.acquire();

    let renewal;
    await whileFull(pool, async () => {
      renewal = lock.renew();
      const refused = until(() => created[POOL_SIZE]?.hasEnded);
      assert.equal(await Promise.race([renewal, refused]), undefined);
    });
    assert.equal(await renewal, "renewed");
    assert.equal(created.length, POOL_SIZE + 1);
  });
}

test("it is used if the tables are created after the store's first request", limit, async (t) => {
  const { pool } = newPool(t, { options: "-c search_path=later" });
  const store = postgres(pool, quiet);
  const lock = lockOn(store, t.name);
  await assert.rejects(lock.acquire(), { kind: "not_initialised" });
  await store.init();
  await lock.acquire();

  await whileFull(pool, async () => assert.equal(await lock.renew(), "renewed"));
});

test("it does not keep Node alive", limit, async () => {
  const program = `
    import pg from "pg";
    import { LockManager, postgres } from "tenure";
    const pool = new pg.Pool({ connectionString: process.argv[1], max: 1, allowExitOnIdle: true, idleTimeoutMillis: 0 });
    const lease = await new LockManager(postgres(pool, { onWarning() {} }), { ttl: 600_000 }).acquire("exit");
    const client = await pool.connect();
    console.log(await lease.release());
    client.release();`;
  const options = { cwd: import.meta.dirname, ...limit };
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program, url], options);
  assert.equal(stdout, "true\n");
});
