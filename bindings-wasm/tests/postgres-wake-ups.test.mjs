// A release on PostgreSQL notifies only if somebody may wait for it, and no wake-up is missed.
import assert from "node:assert/strict";
import { test } from "node:test";

import pg from "pg";
import postgresJs from "postgres";
import { LockManager, postgres } from "tenure";

import { deferred, quiet, sleep, until } from "./behaviour/helpers.mjs";
import { startPostgres } from "./servers.mjs";

const limit = { timeout: 120_000 };
const CLASS = 1413828181;
const MAX_MARKS = 64;

const { url } = await startPostgres();
const observer = new pg.Pool({ connectionString: url, max: 1, allowExitOnIdle: true }).on("error", () => {});
await postgres(observer).init();

function pool(t) {
  const created = new pg.Pool({ connectionString: url, max: 2 }).on("error", () => {});
  t.after(() => created.end());
  return created;
}

async function connect(t) {
  const client = new pg.Client(url).on("error", () => {});
  await client.connect();
  t.after(() => client.end());
  return client;
}

function open(t, client = pool(t)) {
  const store = postgres(client, quiet);
  t.after(() => store.close());
  return store;
}

const CLIENTS = { "pg.Pool": pool, "pg.Client": connect };

async function count(query) {
  return Number((await observer.query(`SELECT count(*) FROM ${query}`)).rows[0].count);
}

const untilMarks = (expected) =>
  until(async () => (await count(`pg_locks WHERE classid = ${CLASS} AND mode = 'ShareLock'`)) === expected);

/** Sends one request, as a machine would. */
function ask(store, lock, kind, nonce) {
  const request = { kind, nonce, term: 600_000_000, block: false };
  return store.ask({ lock, request, signal: AbortSignal.timeout(60_000), hint() {} });
}

/** Starts a waiter that never polls. `woken` resolves at the first wake-up since `forget`. */
async function watch(t, store, lock) {
  const ended = new AbortController();
  t.after(() => ended.abort());
  let wakeUp = deferred();
  const hint = () => wakeUp.resolve();
  await store.ask({ lock, request: { kind: "watch", nonce: 9n }, signal: ended.signal, hint });
  return { woken: () => wakeUp.promise, forget: () => (wakeUp = deferred()), leave: () => ended.abort() };
}

/** Like `watch`, but it returns once the store's new subscription has woken the waiter. */
async function watchFirst(t, store, lock) {
  const waiter = await watch(t, store, lock);
  await waiter.woken();
  waiter.forget();
  return waiter;
}

/** Listens without a mark, and returns a function that counts the notifications since its last call. */
async function overhear(t) {
  const client = await connect(t);
  const payloads = [];
  client.on("notification", ({ payload }) => payloads.push(payload));
  await client.query("LISTEN tenure_v1");
  return async () => {
    await client.query("NOTIFY tenure_v1, 'end'");
    await until(() => payloads.includes("end"));
    return payloads.splice(0).length - 1;
  };
}

const HOLDS = { exclusive: {}, reader: { mode: "shared" }, permit: { limit: 2 } };

for (const [title, clientOf] of Object.entries(CLIENTS)) {
  test(`${title}: a release notifies only while its lock has a waiter`, limit, async (t) => {
    const notifications = await overhear(t);
    const holder = new LockManager(open(t));
    const store = open(t, await clientOf(t));
    await watchFirst(t, store, "unrelated");

    for (const [hold, options] of Object.entries(HOLDS)) {
      await holder.request(hold, options, () => {});
      assert.equal(await notifications(), 0, hold);

      const waiter = await watch(t, store, hold);
      await holder.request(hold, options, () => {});
      await waiter.woken();
      assert.notEqual(await notifications(), 0, hold);

      waiter.leave();
      await untilMarks(1);
    }
  });

  test(`${title}: a waiter for a permit takes one mark`, limit, async (t) => {
    await untilMarks(0);
    const name = `permits of ${title}`;
    const holder = new LockManager(open(t));
    const held = await Promise.all([1, 2, 3].map(() => holder.acquire(name, { limit: 3 })));
    const waited = new LockManager(open(t, await clientOf(t))).request(name, { limit: 3 }, () => {});
    await untilMarks(1);

    await Promise.all([waited, ...held.map((lease) => lease.release())]);
    await untilMarks(0);
  });

  test(`${title}: no wake-up is missed in races of a release and a new waiter`, limit, async (t) => {
    // A slow commit widens the time in which a release has found no mark, and is not yet visible.
    await observer.query(`CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS
        'BEGIN PERFORM pg_sleep(0.003); RETURN NULL; END';
      CREATE CONSTRAINT TRIGGER pause AFTER UPDATE ON tenure_v1_lease INITIALLY DEFERRED
        FOR EACH ROW WHEN (NEW.nonce IS NULL) EXECUTE FUNCTION pause()`);
    t.after(() => observer.query("DROP FUNCTION pause CASCADE"));

    const race = async (lock) => {
      const holder = open(t);
      const store = open(t, await clientOf(t));
      const isBusy = async () => (await ask(store, lock, "acquire", 2n)).kind === "busy";
      const acquire = async () => {
        const waiter = await watch(t, store, lock);
        while (await isBusy()) {
          await waiter.woken();
          waiter.forget();
        }
        waiter.leave();
      };
      for (let round = 0; round < 100; round++) {
        await ask(holder, lock, "acquire", 1n);
        assert.ok(await isBusy());
        await Promise.all([
          sleep(round % 3).then(() => ask(holder, lock, "release", 1n)),
          sleep(round % 5).then(acquire),
        ]);
        await ask(store, lock, "release", 2n);
      }
    };
    await Promise.all(Array.from({ length: 8 }, (_, number) => race(`race ${number}`)));
  });

  test(`${title}: a refused mark delays no request, and is tried again`, limit, async (t) => {
    await untilMarks(0);
    const other = await connect(t);
    const bucket = "('x' || encode(sha256('refused'), 'hex'))::bit(10)::integer";
    await other.query(`SELECT pg_advisory_lock(${CLASS}, ${bucket})`);
    const store = open(t, await clientOf(t));
    const waiter = await watchFirst(t, store, "refused");

    await new LockManager(store).request("another", () => {});
    await waiter.woken();
    await untilMarks(0);
    await other.query("SELECT pg_advisory_unlock_all()");
    await untilMarks(1);
  });

  test(`${title}: a session has a bounded number of marks, and passes them on`, limit, async (t) => {
    const store = open(t, await clientOf(t));
    const waiters = [await watchFirst(t, store, "first")];
    for (let number = 0; number < 200; number++) waiters.push(await watch(t, store, `${number}`));
    const last = await watch(t, store, "last");
    await untilMarks(MAX_MARKS);

    for (const waiter of waiters) waiter.leave();
    await last.woken();
    await untilMarks(1);
  });
}

test("a release wakes the waiters of every store on its own connection", limit, async (t) => {
  const client = await connect(t);
  const holder = new LockManager(open(t, client));
  const store = open(t, client);
  await watchFirst(t, store, "unrelated");
  for (const [hold, options] of Object.entries(HOLDS)) {
    const waiter = await watch(t, store, hold);
    await holder.request(hold, options, () => {});
    await waiter.woken();
  }
});

test(
  "a pg.Client stops listening after the last waiter of its stores, and not inside a transaction",
  limit,
  async (t) => {
    await untilMarks(0);
    const client = await connect(t);
    const channels = async () => (await client.query("SELECT pg_listening_channels()")).rowCount;
    const first = open(t, client);
    const early = await watchFirst(t, first, "a");
    const waiter = await watchFirst(t, open(t, client), "b");
    early.leave();
    await first.close();
    await sleep(50);
    assert.equal(await channels(), 1);

    await client.query("BEGIN");
    waiter.leave();
    await sleep(2_500);
    await client.query("ROLLBACK");
    await untilMarks(0);
    await until(async () => (await channels()) === 0);
  },
);

test("a mark is neither taken nor dropped inside the application's transaction", limit, async (t) => {
  await untilMarks(0);
  const client = await connect(t);
  const notices = [];
  client.on("notice", ({ message }) => notices.push(message));
  const store = open(t, client);
  const transaction = async (meanwhile) => {
    const begun = client.query("BEGIN");
    const result = meanwhile();
    await begun;
    // This fails after any query of the transaction.
    await client.query("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE");
    await client.query("COMMIT");
    return result;
  };

  const first = await watchFirst(t, store, "first");
  const second = await transaction(() => watch(t, store, "second"));
  await untilMarks(2);
  await transaction(() => [first, second].forEach((waiter) => waiter.leave()));
  await untilMarks(0);
  assert.deepEqual(notices, []);
});

test("postgres.js takes no mark, and is woken once it has reserved", limit, async (t) => {
  await untilMarks(0);
  const sql = postgresJs(url, { max: 2, onnotice() {} });
  t.after(() => sql.end({ timeout: 0 }));
  const notifications = await overhear(t);
  const holder = await new LockManager(open(t)).acquire("reserved");
  const granted = deferred();
  const waited = new LockManager(open(t, sql)).request("reserved", () => granted.promise);

  const prolong = `UPDATE tenure_v1_lease SET nonce = substr(nonce, 1, 16) || timestamptz_send(now() + interval '1h')
    WHERE key = set_byte(sha256('reserved'), 31, get_byte(sha256('reserved'), 31) # 1)`;
  await until(async () => (await observer.query(prolong)).rowCount === 1);
  assert.equal(await count("pg_locks WHERE locktype = 'advisory'"), 0);
  await holder.release();
  assert.equal(await notifications(), 1);

  granted.resolve();
  await waited;
});
