// A long waiter reserves the next grant (L20), on Redis and PostgreSQL.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import pg from "pg";
import { LockManager, postgres, redis } from "tenure";

import { deferred, quiet, sleep, until } from "./behaviour/helpers.mjs";
import { inner } from "./inner.mjs";

// Hooks run in order, and the pools must close before their server.
const pools = [];
after(() => Promise.all(pools.map((opened) => opened.end())));
const { startPostgres, startRedis } = await import("./servers.mjs");
const { Waiters } = await inner("stores/waiters");

const [database, server] = await Promise.all([startPostgres(), startRedis()]);

/** Each store has its own, so that its requests can be intercepted alone. */
function openPool() {
  pools.push(new pg.Pool({ connectionString: database.url, max: 2 }));
  return pools.at(-1);
}

const pool = openPool();
await postgres(pool).init();

const timeout = { timeout: 120_000 };

/** `prolong` makes a lock's reservation last for an hour, and returns whether there is one. */
const stores = {
  Redis: {
    connect: () => redis(server.url, quiet),
    async prolong(name) {
      const script = `local value = redis.call('GET', KEYS[1])
        return value and redis.call('SET', KEYS[1], string.sub(value, 1, 17) .. 7200000, 'PX', 3600000)`;
      return (await server.cli("EVAL", script, "1", `__tenure:1:next:${name}`)) === "OK";
    },
  },
  PostgreSQL: {
    connect: () => postgres(openPool(), quiet),
    async prolong(name) {
      const statement = `UPDATE tenure_v1_lease AS next
        SET nonce = substr(next.nonce, 1, 16) || timestamptz_send(now() + interval '1h')
        FROM tenure_v1_lease AS lock
        WHERE lock.name = $1 AND next.key = set_byte(lock.key, 31, get_byte(lock.key, 31) # 1)
          AND next.token = lock.token AND next.nonce IS NOT NULL`;
      return (await pool.query(statement, [name])).rowCount === 1;
    },
  },
};

/** Passes each request on the connection of `store` through `around`. */
function intercept({ backend }, around) {
  const target = backend.redis ?? backend.postgres;
  const run = target.run.bind(target);
  target.run = (operation, question, ...rest) => around(question, () => run(operation, question, ...rest));
}

for (const [title, { connect, prolong }] of Object.entries(stores)) {
  const open = (t, around) => {
    const store = connect();
    t.after(() => store.close());
    if (around) intercept(store, around);
    return new LockManager(store);
  };

  test(`${title}: a newcomer leaves a free lock to a long waiter, and a try does not`, timeout, async (t) => {
    const holder = await open(t).acquire("a");
    const resumed = deferred();
    let isReserved = false;
    const distant = open(t, async (question, send) => {
      if (isReserved) await resumed.promise;
      const reply = await send();
      if (question?.seniority?.reserves && !isReserved) isReserved = await prolong("a");
      return reply;
    });
    const waited = distant.request("a", () => {});
    await until(() => isReserved);
    await holder.release();

    const firstReply = deferred();
    const near = open(t, async (question, send) => {
      const reply = await send();
      if (question?.request?.kind === "acquire") firstReply.resolve(reply);
      return reply;
    });
    const newcomer = near.request("a", () => {});
    assert.equal((await firstReply.promise).kind, "busy");
    assert.ok(await open(t).request("a", { ifAvailable: true }, Boolean));

    resumed.resolve();
    await Promise.all([waited, newcomer]);
    assert.equal(await prolong("a"), false);
  });

  test(`${title}: an abort cancels the reservation, also that of an acquire which it overtakes`, timeout, async (t) => {
    await open(t).acquire("b");
    const controller = new AbortController();
    const cancellations = [deferred(), deferred()];
    let count = 0;
    const locks = open(t, async (question, send) => {
      if (question?.request?.kind === "unwatch") return send().then(cancellations[count++].resolve);
      if (!question?.seniority?.reserves) return send();

      controller.abort();
      await cancellations[0].promise;
      const reply = await send();
      await prolong("b");
      return reply;
    });

    await assert.rejects(locks.acquire("b", { signal: controller.signal }), { name: "AbortError" });
    await cancellations[1].promise;
    assert.equal(await prolong("b"), false);
  });
}

test("Redis: the reserver is told of a foreign holder, with the true remaining time", timeout, async (t) => {
  await server.cli("SET", "c", "redis-py", "PX", "3600000");
  const store = redis(server.url, quiet);
  t.after(() => store.close());
  const told = deferred();
  intercept(store, async (_, send) => {
    const result = await send();
    if (result?.isForeign) told.resolve(result.reply);
    return result;
  });

  const granted = new LockManager(store).request("c", Boolean);
  const { kind, retryAfter } = await told.promise;
  assert.ok(kind === "busy" && retryAfter > 3_000_000_000, `${kind} ${retryAfter}`);

  await server.cli("DEL", "c");
  assert.ok(await granted);
});

test("only the oldest subscribed writer of a store may reserve, and every release wakes it", async () => {
  let listener;
  const waiters = new Waiters(async (given) => void (listener = given), assert.fail, 60_000);
  const woken = [];
  const hints = [0, 1, 2].map((number) => () => woken.push(number));
  const allowed = () => hints.map((hint) => waiters.allowReserving("a", hint));
  for (const hint of hints) waiters.add("a", hint);
  assert.deepEqual(allowed(), [false, false, false]);

  waiters.listen();
  await sleep(0);
  assert.deepEqual(allowed(), [true, false, false]);

  woken.length = 0;
  for (let release = 0; release < 3; release++) listener.message("a");
  assert.deepEqual(woken, [0, 1, 0, 2, 0]);

  listener.ended();
  assert.deepEqual(allowed(), [false, false, false]);
});
