// Node under overload, with the store 40 ms away. It takes minutes, and needs an idle machine.
import assert from "node:assert/strict";
import { test } from "node:test";

import pg from "pg";
import postgresJs from "postgres";
import { LockManager, etcd, postgres, redis } from "tenure";

import { intercepted, quiet, sleep } from "../behaviour/helpers.mjs";
import { linkTo } from "../link.mjs";
import { startEtcd, startPostgres, startRedis } from "../servers.mjs";

const limit = { timeout: 300_000 };

/** In each direction, in ms. */
const DELAY = 20;
const POOL_SIZE = 4;
/** A load lasts for this many periods of `PERIOD` ms. */
const PERIODS = 12;
const PERIOD = 5_000;

const [database, redisServer, etcdServer] = await Promise.all([startPostgres(), startRedis(), startEtcd()]);
const near = new pg.Pool({ connectionString: database.url });
await postgres(near).init();
await near.end();

let names = 0;
const newName = () => `order:${names++}`;

async function farDatabase(t) {
  const { host } = await linkTo(t, database.port, DELAY);
  return `postgres://postgres@${host}/postgres`;
}

async function farPool(t) {
  const options = { connectionString: await farDatabase(t), max: POOL_SIZE, connectionTimeoutMillis: 15_000 };
  const pool = new pg.Pool(options).on("error", () => {});
  t.after(() => pool.end());
  return pool;
}

/**
 * Returns how many locks a second the callers get if each waits for its last one. Unlike the load, they would move in
 * step and fill batches, so their calls are copied, which keeps them out of those.
 */
async function capacityOf(store) {
  const locks = new LockManager(
    intercepted(store, (_, send) => send()),
    quiet,
  );
  const started = performance.now();
  let served = 0;
  const caller = async () => {
    while (performance.now() - started < PERIOD) await locks.request(newName(), () => served++);
  };
  await Promise.all(Array.from({ length: 4 * POOL_SIZE }, caller));
  return served / ((performance.now() - started) / 1_000);
}

/** Starts `rate` requests a second. Returns how many were served in each period, and the errors of the others. */
async function offer(locks, rate, timeout) {
  const served = Array.from({ length: PERIODS }, () => 0);
  const requests = [];
  const started = performance.now();
  const elapsed = () => performance.now() - started;
  const count = () => served[Math.floor(elapsed() / PERIOD)]++;

  while (elapsed() < PERIODS * PERIOD) {
    while (requests.length < (elapsed() / 1_000) * rate) {
      const request = locks.request(newName(), { signal: AbortSignal.timeout(timeout) }, () => void count());
      requests.push(request.catch((error) => error));
    }
    await sleep(10);
  }
  return { served: served.slice(0, PERIODS), errors: (await Promise.all(requests)).filter(Boolean) };
}

for (const [factor, timeout] of [
  [2, 10_000],
  [10, 10_000],
  [10, 1_000],
]) {
  test(`at ${factor} times its capacity, a pool serves callers that wait for ${timeout} ms`, limit, async (t) => {
    const pool = await farPool(t);
    let connections = 0;
    pool.on("connect", () => connections++);
    const store = postgres(pool, quiet);
    const locks = new LockManager(store, { ...quiet, onError() {} });
    const lease = await locks.acquire(newName());
    const capacity = await capacityOf(store);

    const { served, errors } = await offer(locks, factor * capacity, timeout);
    const share = served.reduce((sum, count) => sum + count) / ((capacity * PERIODS * PERIOD) / 1_000);
    const named = errors.filter(({ cause }) => cause?.kind === "overloaded").length;
    console.log(
      `${capacity.toFixed(0)} a second; ${share.toFixed(2)} of that in ${served}; ${named} of ${errors.length}`,
    );

    assert.ok(share >= 0.7, `${share}`);
    assert.ok(!served.includes(0), `${served}`);
    assert.ok(named > 0.9 * errors.length, `${named} of ${errors.length} errors name the overload`);
    assert.ok(connections <= 2 * POOL_SIZE, `${connections} connections`);
    assert.equal(await lease.release(), true);
    await locks.close();
  });
}

const stores = {
  Redis: async (t) => redis(`redis://${(await linkTo(t, redisServer.port, DELAY)).host}`, quiet),
  etcd: async (t) => etcd(`http://${(await linkTo(t, Number(etcdServer.host.split(":")[1]), DELAY)).host}`, quiet),
  "a pg.Pool": async (t) => postgres(await farPool(t), quiet),
  async "a query function"(t) {
    const pool = await farPool(t);
    return postgres({ query: (text, values) => pool.query(text, values) }, quiet);
  },
  async "postgres.js"(t) {
    const sql = postgresJs(await farDatabase(t), { onnotice() {} });
    t.after(() => sql.end({ timeout: 0 }));
    return postgres(sql, quiet);
  },
  async "a pg.Client"(t) {
    const client = new pg.Client(await farDatabase(t)).on("error", () => {});
    await client.connect();
    return postgres(client, quiet);
  },
};

for (const [title, connect] of Object.entries(stores)) {
  test(`on ${title}, a lease outlasts a burst of 2,000 acquires`, limit, async (t) => {
    const store = await connect(t);
    const locks = new LockManager(store, { ...quiet, onError() {} });
    const lease = await locks.acquire(newName(), { ttl: 6_000 });

    const started = performance.now();
    await Promise.all(Array.from({ length: 2_000 }, () => locks.request(newName(), () => {})));
    console.log(`${title}: ${((performance.now() - started) / 1_000).toFixed(1)} s`);

    assert.equal(lease.signal.aborted, false);
    assert.equal(await lease.release(), true);
    await store.close();
  });
}
