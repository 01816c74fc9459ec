// The entry point of each store: what it downloads, and that it works alone and with others.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { env } from "node:process";
import { test } from "node:test";

import pg from "pg";

import { quiet } from "./behaviour/helpers.mjs";
import { STORES, bundle, isolated, using } from "./downloads.mjs";
import { startPostgres, startRedis } from "./servers.mjs";

const once = { ifAvailable: true };
const limit = { timeout: 120_000 };
const [etcdUrl, redisUrl] = [`http://127.0.0.1:${env.TENURE_ETCD}`, `redis://127.0.0.1:${env.TENURE_REDIS}`];

/** Loads a bundle, which shares no code and no module with another. */
async function load(program) {
  const { files } = await bundle(program, "page");
  return import(`data:text/javascript;base64,${Buffer.from(isolated(files[0].contents)).toString("base64")}`);
}

/** For each kind of store: its source files, a text in its WebAssembly, and the entry points that may have them. */
const KINDS = [
  [/azure|page-blob/, "x-ms-lease-id", ["azure-blob"]],
  [/durable-object/, undefined, ["durable-object"]],
  [/etcd/, "/v3/kv/txn", ["etcd"]],
  [/stores\/memory/, undefined, ["memory"]],
  [/postgres/, "tenure_v1_lease", ["postgres"]],
  [/record/, "tenure_records", ["d1", "r2"]],
  [/redis|redlock/, "redis.call", ["redis", "redlock"]],
];

for (const store of Object.keys(STORES)) {
  test(`tenure/${store} has the classes of tenure, and no other store's code`, limit, async () => {
    const all = {
      ...(await import("tenure")),
      ...(await import("tenure/cloudflare")),
      ...(await import("tenure/election")),
    };
    const entry = await import(`tenure/${store}`);
    for (const [name, value] of Object.entries(entry)) assert.equal(value, all[name], name);
    assert.deepEqual(Object.keys(createRequire(import.meta.url)(`tenure/${store}`)).toSorted(), Object.keys(entry));
    for (const target of ["page", "Worker"]) {
      const { files, inputs } = await bundle(using(store, `tenure/${store}`), target);
      for (const [path, text, owners] of KINDS) {
        const has = [inputs.some((input) => path.test(input))];
        if (text && target === "Worker")
          has.push(files.some((file) => file.path.endsWith(".wasm") && file.text.includes(text)));
        for (const found of has) assert.equal(found, owners.includes(store), `${path} in a ${target}`);
      }
    }
  });
}

test("each store works with only its own modules", limit, async (t) => {
  const [database, ...nodes] = await Promise.all([startPostgres(), startRedis(), startRedis(), startRedis()]);
  const pool = new pg.Pool({ connectionString: database.url }).on("error", () => {});
  t.after(() => pool.end());
  const targets = { etcd: etcdUrl, redis: redisUrl, postgres: pool, redlock: nodes.map(({ url }) => url) };
  for (const [name, target] of Object.entries(targets)) {
    const entry = await load(using(name, `tenure/${name}`));
    const store = entry[name](target, quiet);
    await store.init?.();
    const [locks, other] = [new entry.LockManager(store), new entry.LockManager(store)];
    const lock = `alone in ${name}`;
    await locks.request(lock, async () => assert.equal(await other.acquire(lock, once), null));
    if (name === "redlock") continue;
    assert.equal(await locks.request(lock, { limit: 1 }, (permit) => permit.slot), 0);
    assert.equal(await locks.request(lock, { atLeast: 3_600_000 }, Boolean), true);
    assert.throws(() => new entry.LockManager(redisUrl), /import LockManager from "tenure"/);
  }
});

test("entry points work together, whichever comes first", limit, async () => {
  const lines = [
    'export { LeaseLostError, LockManager, etcd } from "tenure/etcd";',
    'export { redis } from "tenure/redis";',
    'export { Election } from "tenure/election";',
  ];
  for (const [index, program] of [lines.slice(0, 2), lines, lines.toReversed()].entries()) {
    const { Election, LeaseLostError, LockManager, etcd, redis } = await load(program.join("\n"));
    for (const store of [etcd(etcdUrl, quiet), redis(redisUrl, quiet)]) {
      const name = `together ${index}`;
      const leases = await new LockManager(store).requestAll([name, `${name}b`], (held) => held);
      assert.throws(() => leases.check(), LeaseLostError);
      if (Election) assert.equal(await new Election(store, name).campaign("me", ({ token }) => token > 0n), true);
    }
  }
});

test("a bundle takes URLs if it has the LockManager or the Election of all stores, and only then has them", async () => {
  const { LockManager } = await load('export { LockManager } from "tenure";');
  const { Election } = await load('export { Election } from "tenure/election";');
  for (const create of [(url) => new LockManager(url), (url) => new Election(url, "name")]) {
    assert.doesNotThrow(() => create(redisUrl));
  }
  const { inputs } = await bundle('export { Lease, init } from "tenure/slim";', "page");
  assert.deepEqual(
    inputs.filter((input) => /stores\/(redis|etcd|azure)/.test(input)),
    [],
  );
});
