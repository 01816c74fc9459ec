// `locks.fenced`, and what the longer form reports, where they do not depend on the client.
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";

import { drizzle } from "drizzle-orm/node-postgres";
import pg from "pg";
import { LeaseLostError, LockManager, TimeLimitError, memory } from "tenure";
import { Election } from "tenure/election";
import { lose } from "tenure/testing";
import { lockTransaction } from "tenure/transaction";

import { deferred, intercepted, until } from "./behaviour/helpers.mjs";
import { openClient } from "./fenced/clients.mjs";
import {
  AT_MOST,
  admin,
  counter,
  hasWaiter,
  inOpenTransaction,
  isPending,
  managerOf,
  never,
  otherUrl,
  url,
} from "./fenced/database.mjs";
import { skipper } from "./skip-time.mjs";

const limit = { timeout: 120_000 };

/** Resolves to a pool, a manager, a counter, and a block that increments it. */
async function setUp(t, store = memory()) {
  const counted = await counter(t);
  const add = (client) => client.query(`UPDATE counters SET total = total + 1 WHERE name = '${counted.name}'`);
  return { ...counted, ...managerOf(t, store), pool: openClient(t, "pg", url).db, add };
}

/** Starts a fenced transaction that stays open after its write, until `resume` is called. */
async function leaveOpen(lease, { pool, add }) {
  const [written, resumed] = [deferred(), deferred()];
  const call = lease.fenced(pool, async (client) => {
    await add(client);
    written.resolve();
    await resumed.promise;
  });
  await Promise.race([written.promise, call]);
  return { call, resume: resumed.resolve };
}

test("the block gets the lease of a lock, a permit or a multi-lock, which is released afterwards", limit, async (t) => {
  const { locks, pool, name, warnings } = await setUp(t);
  const fenceOf = (client, fence) => client.query("SELECT token FROM tenure_v1_fence WHERE name = $1", [fence]);
  const isInstalled = async (client, fence, token) => (await fenceOf(client, fence)).rows[0].token === `${token}`;

  assert.ok(await locks.fenced(name, pool, (client, lease) => isInstalled(client, name, lease.token)));
  const ofPermit = (client, { slot, token }) => isInstalled(client, `${name}~slot~${slot}`, token);
  assert.ok(await locks.fenced(name, pool, { limit: 2 }, ofPermit));
  const ofSecond = (client, leases) => isInstalled(client, `${name} b`, leases.get(`${name} b`).token);
  assert.ok(await locks.fenced([name, `${name} b`].values(), pool, ofSecond));

  assert.deepEqual([await locks.query(), warnings], [{ held: [], pending: [] }, []]);
});

test("the options of the lock and of the transaction are one object", limit, async (t) => {
  const { locks, pool, name, warnings } = await setUp(t);
  const options = { ttl: 60_000, oncePer: undefined, timeout: 9_000, transaction: "isolation level serializable" };
  const { rows } = await locks.fenced(name, pool, options, (client) => client.query("SHOW transaction_isolation"));
  assert.deepEqual([rows[0].transaction_isolation, warnings], ["serializable", []]);

  await locks.request(name, async () => {
    const busy = { name: "LeaseDeniedError", reason: "busy", lock: name };
    await assert.rejects(locks.fenced(name, pool, { ifAvailable: true }, never), busy);
    await assert.rejects(locks.fenced([name, "free"], pool, { ifAvailable: true }, never), busy);
    await assert.rejects(locks.fenced(name, pool, { signal: AbortSignal.timeout(1) }, never), { name: "TimeoutError" });
  });
});

test("bad arguments are refused before anything is acquired", limit, async (t) => {
  const ask = t.mock.fn((_, send) => send());
  const { locks, pool, name } = await setUp(t, intercepted(memory(), ask));
  const open = new pg.Client(url);
  await open.connect();
  t.after(() => open.end());
  await open.query("BEGIN");

  for (const [args, message] of [
    [[name, pool], /fenced\(name, database, block\)/],
    [[name, pool, function* () {}], /generator/],
    [[undefined, pool, never], /name must be a string/],
    [[[], pool, never], /at least one name/],
    [[name, url, never], /takes a Pool/],
    [[name, open, never], /already open/],
    [[name, drizzle(open), never], /already open/],
    [[name, pool, { oncePer: 1_000 }, never], /takes no period/],
    [[[name], pool, { atLeast: 1_000 }, never], /takes no period/],
    [[name, pool, { period: { start: 0, end: 1_000 } }, never], /takes no period/],
    [[name, pool, { mode: "shared" }, never], /reader/],
    [[[name, { name: "read", mode: "shared" }], pool, never], /reader/],
    [[name, pool, { isolationLevel: "serializable" }, never], /no option "isolationLevel"/],
    [[name, pool, { timeout: -1 }, never], /timeout must be/],
    [[name, pool, { atMost: 0 }, never], /atMost must be/],
  ]) {
    await assert.rejects(locks.fenced(...args), message);
  }
  assert.equal(ask.mock.callCount(), 0);
});

test("a block that fails rolls back, aborts the signal and frees the lock", limit, async (t) => {
  const { locks, pool, name, add, total } = await setUp(t);
  const own = new Error("the block's own");
  let signal;
  const call = locks.fenced(name, pool, async (client, lease) => {
    signal = lease.signal;
    await add(client);
    throw own;
  });

  await assert.rejects(call, (error) => error === own);
  assert.deepEqual([await total(), signal.aborted, (await locks.query()).held], [0, true, []]);
});

test("neither a closed manager nor a failing onWarning turns a commit into an error", limit, async (t) => {
  const { pool, name, add, total } = await setUp(t);
  const logged = t.mock.method(console, "error", () => {});
  const onWarning = t.mock.fn(() => assert.fail("the hook's own"));
  const locks = new LockManager(memory(), { onWarning });

  await locks.fenced(name, pool, (client) => locks.close().then(() => add(client)));
  assert.match(onWarning.mock.calls[0].arguments[0], /has committed, but .* was closed/);
  assert.deepEqual([await total(), logged.mock.callCount()], [1, 1]);
});

for (const kind of ["pg", "Drizzle", "Knex", "Kysely"]) {
  test(`a failure of ${kind} to give back the connection is only logged`, limit, async (t) => {
    const { locks, name, total, warnings } = await setUp(t);
    const { db, lockClient, sql } = openClient(t, kind, url);
    const [pool, method] = lockClient ? [lockClient, "_release"] : [db.client, "releaseConnection"];
    const giveBack = pool[method].bind(pool);
    t.mock.method(pool, method, (...args) => {
      giveBack(...args);
      throw new Error("the pool's own");
    });

    await locks.fenced(name, db, (transaction) =>
      sql(transaction, `UPDATE counters SET total = 1 WHERE name = '${name}'`),
    );
    assert.match(warnings.at(-1), /failed to give its connection back: the pool's own/);
    assert.equal(await total(), 1);
  });
}

test("a client that repeats its work after a commit leaves the outcome unknown", limit, async (t) => {
  const { locks, pool, name, add, total } = await setUp(t);
  const client = await pool.connect();
  const repeating = {
    async runTransaction(work) {
      await client.query("BEGIN");
      await work(client);
      await client.query("COMMIT");
      if ((await total()) > 0) await work(client);
    },
    runQuery: (_, text, values) => client.query(text, values),
  };

  const call = locks.fenced(name, repeating, add).finally(() => client.release());
  await assert.rejects(call, { name: "CommitUnknownError", message: /called its work again/ });
});

test("a single client is out of its transaction when a loss before the block is reported", limit, async (t) => {
  const scene = await setUp(t);
  const { locks, store, name, holder } = scene;
  const client = new pg.Client(url);
  await client.connect();
  t.after(() => client.end());
  const { call, resume } = await leaveOpen(await holder(1), scene);

  const waiting = locks.fenced(name, client, never);
  await until(hasWaiter);
  lose(store, name);
  resume();
  await assert.rejects(waiting, LeaseLostError);
  assert.equal(client.getTransactionStatus(), "I");
  await call;
});

test("a single client keeps its next write after a loss during a long wait for the lock", limit, async (t) => {
  const { locks, store, name, add, total } = await setUp(t);
  const client = new pg.Client(url);
  await client.connect();
  t.after(() => client.end());

  await inOpenTransaction(async (other) => {
    await lockTransaction(other, name);
    const waiting = locks.fenced(name, client, never);
    await untilSlice(3);
    lose(store, name);
    await assert.rejects(waiting, LeaseLostError);
    await Promise.all([add(client), other.query("COMMIT")]);
  });
  assert.equal(await total(), 1);
});

/** Resolves once a call has begun this many waits for a lock. The third for an advisory lock lasts 4 s. */
function untilSlice(count) {
  const starts = new Set();
  return until(async () => {
    const start = await admin("SELECT query_start::text FROM pg_stat_activity WHERE wait_event_type = 'Lock'");
    if (start) starts.add(start);
    return starts.size === count;
  });
}

test("atMost before the block is a time limit, and the block never runs", limit, async (t) => {
  const scene = await setUp(t);
  const { locks, pool, name, holder, total } = scene;
  const [{ call, resume }, block] = [await leaveOpen(await holder(1), scene), t.mock.fn()];

  const waiting = locks.fenced(name, pool, { atMost: AT_MOST }, block);
  await until(hasWaiter);
  skipper(t)(AT_MOST);
  await assert.rejects(waiting, (error) => error instanceof TimeLimitError && !error.commitUnknown);

  resume();
  await call;
  await until(() => pool.idleCount === pool.totalCount);
  assert.deepEqual([block.mock.callCount(), await total()], [0, 1]);
});

test("atMost also applies after a loss, and a later failure of the block is logged", limit, async (t) => {
  const { locks, store, pool, name, warnings } = await setUp(t);
  const [skip, resumed] = [skipper(t), deferred()];
  const call = locks.fenced([name, `${name} b`], pool, { atMost: AT_MOST }, async () => {
    lose(store, name);
    skip(AT_MOST);
    await resumed.promise;
    throw new Error("the block's own");
  });

  await assert.rejects(call, (error) => error.name === "CommitUnknownError" && error.cause.reason === "sessionLost");
  resumed.resolve();
  await until(() => warnings.length > 0);
  assert.match(warnings[0], /outlasted atMost has failed: the block's own/);
});

test("atMost during the commit leaves it unknown, and during the release changes nothing", limit, async (t) => {
  const skip = skipper(t);
  const stalling = (request, send) => {
    if (request.kind !== "release") return send();
    skip(AT_MOST);
    return new Promise(() => {});
  };
  const slow = await setUp(t, intercepted(memory(), stalling));
  await slow.locks.fenced(slow.name, slow.pool, { atMost: AT_MOST }, slow.add);
  assert.equal(await slow.total(), 1);

  const { locks, pool, name, add, total } = await setUp(t);
  const blocker = await pool.connect();
  await blocker.query("BEGIN; SELECT pg_advisory_xact_lock(1)");
  const call = locks.fenced(name, pool, { atMost: AT_MOST }, async (client) => {
    await add(client);
    await client.query("INSERT INTO at_commit VALUES ('SELECT pg_advisory_xact_lock(1)')");
  });
  await until(hasWaiter);
  skip(AT_MOST);
  await assert.rejects(call, { name: "CommitUnknownError" });

  await blocker.query("COMMIT");
  blocker.release();
  await until(async () => (await total()) === 1);
});

test("a nested call for the same name is refused before it waits for the lock", limit, async (t) => {
  const { locks, pool, name, add, total } = await setUp(t);
  const nested = { name: "TypeError", message: /cannot be nested/ };
  const elsewhere = managerOf(t).locks;

  await locks.fenced(name, pool, async (client, lease) => {
    await assert.rejects(locks.fenced(name, pool, never), nested);
    await assert.rejects(locks.fenced(["free", name], pool, never), nested);
    await assert.rejects(locks.fenced(name, pool, { limit: 2 }, never), nested);
    await assert.rejects(locks.fenced(name, openClient(t, "Knex", url).db, never), nested);
    await assert.rejects(lease.fenced(pool, never), nested);
    await assert.rejects(elsewhere.fenced(name, pool, never), nested);
    await assert.rejects(elsewhere.fenced(name, openClient(t, "Knex", url).db, never), nested);

    await elsewhere.fenced(name, openClient(t, "pg", otherUrl).db, () => {});
    await locks.fenced(`${name} b`, pool, add);
  });
  assert.equal(await total(), 1);

  const permit = (block) => locks.fenced(name, pool, { limit: 2 }, block);
  await permit(() => permit(() => assert.rejects(permit(never), nested)));
});

test("the error of a lease has figures in its message only if fenced was called", limit, async (t) => {
  const { locks, store, pool, name } = await setUp(t);
  const lease = await locks.acquire(name);
  lose(store, name);
  assert.throws(() => lease.check(), { committed: 0, commitUnknown: false, message: /store ended$/ });

  const counted = /store ended; 0 fenced transactions committed$/m;
  await assert.rejects(lease.fenced(pool, never), { committed: 0, message: counted, stack: counted });
});

test("check() calls an open transaction unknown, and counts it once it has committed", limit, async (t) => {
  const scene = await setUp(t);
  const lease = await scene.locks.acquire(scene.name);
  const { call, resume } = await leaveOpen(lease, scene);
  lose(scene.store, scene.name);
  assert.throws(() => lease.check(), { committed: 0, commitUnknown: true });

  resume();
  await call;
  assert.throws(() => lease.check(), { committed: 1, commitUnknown: false, message: /transaction committed$/ });
});

test("the error of a request keeps its figures in a clone and on the console", limit, async (t) => {
  const { locks, store, pool, name } = await setUp(t);
  const work = async (lease) => {
    await lease.fenced(pool, () => {});
    lose(store, name);
    lease.check();
  };
  const error = await locks.request(name, work).catch((error) => error);

  assert.match(structuredClone(error).message, /1 fenced transaction committed$/);
  assert.match(inspect(error), /committed: 1,/);
});

const UNDER_A_LEASE = {
  requestAll: ({ locks, name }, work) => locks.requestAll([`${name} b`, name], work),
  "a scheduled job": ({ locks, name }, work) => locks.request(name, { atLeast: 60_000 }, work),
  "a campaign": ({ store, name }, work) => new Election(store, name).campaign("me", work),
};

for (const [title, run] of Object.entries(UNDER_A_LEASE)) {
  test(`${title} waits for its open transaction after a loss`, limit, async (t) => {
    const scene = await setUp(t);
    const request = run(scene, (lease) =>
      lease.fenced(scene.pool, async (client) => {
        lose(scene.store, scene.name);
        assert.ok(await isPending(request));
        await scene.add(client);
      }),
    );

    await assert.rejects(request, { name: "LeaseLostError", committed: 1, commitUnknown: false });
    assert.equal(await scene.total(), 1);
  });
}

test("a block that stops because of the loss is reported as not committed", limit, async (t) => {
  const { locks, store, pool, name, add, total } = await setUp(t);
  const request = locks.request(name, (lease) =>
    lease.fenced(pool, async (client) => {
      await add(client);
      lose(store, name);
      lease.signal.throwIfAborted();
    }),
  );

  await assert.rejects(request, { committed: 0, commitUnknown: false, message: /; 0 fenced transactions committed$/ });
  assert.equal(await total(), 0);
});

for (const ending of ["throws", "returns"]) {
  test(`if the callback ${ending}, its open transaction keeps the lock, and no other begins`, limit, async (t) => {
    const scene = await setUp(t);
    const opened = deferred();
    const request = scene.locks.request(scene.name, async (lease) => {
      const { resume } = await leaveOpen(lease, scene);
      opened.resolve({ resume, queued: assert.rejects(lease.fenced(scene.pool, never), LeaseLostError) });
      if (ending === "throws") throw ending;
      return ending;
    });

    const { resume, queued } = await opened.promise;
    assert.ok(await isPending(request));
    assert.equal(await scene.locks.acquire(scene.name, { ifAvailable: true }), null);

    resume();
    assert.equal(await request.catch((error) => error), ending);
    assert.equal(await scene.total(), 1);
    await queued;
  });
}

const BEFORE_THE_LIMIT = {
  nothing: { meanwhile: ({ call }) => call, reason: "released" },
  "a loss": { meanwhile: ({ store, name }) => lose(store, name), reason: "sessionLost" },
  "the callback's return": { meanwhile() {}, reason: "released" },
  "the callback's failure": { meanwhile: () => Promise.reject("own"), reason: "released", cause: "own" },
};

for (const [title, { meanwhile, reason, cause }] of Object.entries(BEFORE_THE_LIMIT)) {
  test(`after ${title}, request rejects at atMost with an unknown outcome, which is final`, limit, async (t) => {
    const scene = await setUp(t);
    const opened = deferred();
    const request = scene.locks.request(scene.name, { atMost: AT_MOST }, async (lease) => {
      const open = await leaveOpen(lease, scene);
      opened.resolve(open);
      await meanwhile({ ...scene, ...open });
    });

    const { call, resume } = await opened.promise;
    assert.ok(await isPending(request));
    skipper(t)(AT_MOST);
    const error = await request.catch((thrown) => thrown);

    resume();
    await call;
    assert.deepEqual([error.reason, error.cause, error.committed, error.commitUnknown], [reason, cause, 0, true]);
    assert.match(error.message, /; 0 fenced transactions committed, and the outcome of another is unknown$/);
  });
}
