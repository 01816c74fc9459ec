// The behaviour suite on Redis and PostgreSQL, through each client, and against the command `tenure`.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe, test } from "node:test";

import { Cluster, Redis } from "ioredis";
import pg from "pg";
import postgresJs from "postgres";
import { createClient, createClientPool, createCluster, createSentinel } from "redis";
import { createClient as createClient4 } from "redis4";
import { LockManager, memory, postgres, redis, redlock } from "tenure";

import { BURST, WAKE_UP, cases } from "./behaviour/cases.mjs";
import { quiet } from "./behaviour/helpers.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";

const closers = [];
// Hooks run in order, and the clients must close before their servers.
after(() => Promise.all(closers.map((close) => close())));
const { command, startCluster, startPostgres, startRedis, startSentinel } = await import("./servers.mjs");

const [database, cluster, ...servers] = await Promise.all([
  startPostgres(),
  startCluster(),
  ...[1, 2, 3].map(() => startRedis()),
]);
const [{ url, host, port }] = servers;
const sentinels = [{ host, port: (await startSentinel(servers[0])).port }];
const rest = await bridge(port);

function io(client) {
  closers.push(() => client.disconnect());
  return client;
}

async function connected(client, close = () => client.destroy()) {
  closers.push(close);
  await client.on("error", () => {}).connect();
  return client;
}

const pool = new pg.Pool({ connectionString: database.url, max: 8 });
closers.push(() => pool.end());
await postgres(pool).init();
const sql = postgresJs(database.url, { max: 4 });
closers.push(() => sql.end());
// Each case has its own connection. On a shared one, a release can time out behind another case's statements.
const singles = Array.from({ length: Object.keys(cases).length + 1 }, () => new pg.Client(database.url));
await Promise.all(singles.map((single) => connected(single, () => single.end())));

/** Stores that share a client are still separate clients of the lock. */
const on = (client, options) => () => redis(client, { ...quiet, ...options });
const redlockUrl = `redlock://${servers.map((server) => `${host}:${server.port}`).join(",")}`;
const nodeClient = await connected(createClient({ url: servers[1].url }));
const legacy = createClient4({ url, legacyMode: true });
const inMemory = memory();
const ioClient = io(new Redis(url));

/** How to get a store, the same store's address for the command, and whether its waiters are woken. */
const stores = {
  "built-in client": [on(url), url],
  "built-in client, fair": [on(`${url}?queue=fair`), `${url}?queue=fair`],
  "built-in client, prefix and counter": [on(`${url}/2?prefix=a:&tokens=counter`), `${url}/2?prefix=a:`],
  "built-in client, cluster": [on(cluster[0].url), cluster[1].url],
  "REST, prefix": [on(rest, { token: TOKEN, prefix: "b:" }), `${url}?prefix=b:`, false],
  ioredis: [on(ioClient), url],
  "ioredis, keyPrefix, fair": [on(io(new Redis(url, { keyPrefix: "c:" })), { queue: "fair" }), `${url}?prefix=c:`],
  "ioredis, Sentinel": [on(io(new Redis({ sentinels, name: "main", lazyConnect: true }))), url],
  "ioredis, Cluster": [on(io(new Cluster([cluster[0].url], { keyPrefix: "d:" }))), `${cluster[0].url}?prefix=d:`],
  "node-redis": [on(nodeClient), servers[1].url],
  "node-redis 4, legacyMode": [on(await connected(legacy, () => legacy.disconnect())), url],
  "node-redis, pool, keyPrefix": [on(await connected(createClientPool({ url, keyPrefix: "e:" }))), `${url}?prefix=e:`],
  "node-redis, Sentinel": [on(await connected(createSentinel({ name: "main", sentinelRootNodes: sentinels }))), url],
  "node-redis, Cluster, fair": [
    on(await connected(createCluster({ rootNodes: [{ url: cluster[0].url }] })), { queue: "fair" }),
    cluster[0].url,
  ],
  RedLock: [() => redlock([ioClient, nodeClient, servers[2].url], quiet), redlockUrl],
  "pg Pool": [() => postgres(pool, quiet), database.url],
  "pg Client": [(caseNumber) => postgres(singles[caseNumber], quiet), database.url],
  "postgres.js": [() => postgres(sql, quiet), database.url],
  "only a query function": [
    () => postgres({ query: (text, values) => pool.query(text, values) }, quiet),
    database.url,
    false,
  ],
  memory: [() => inMemory],
};

async function excludesTheCommand(connect, name, address) {
  const locks = new LockManager(connect());
  const run = (...args) => command("run", "--store", address, ...args);
  const before = await locks.request(name, async (lease) => {
    const refused = run("--no-wait", name, "--", "true");
    assert.equal(await refused.status, 75, refused.errors());
    return lease.token;
  });
  const holder = run(name, "--", "sh", "-c", "echo $TENURE_TOKEN; cat");
  const failed = holder.status.then(() => [holder.errors()]);
  const theirs = BigInt(`${(await Promise.race([once(holder.child.stdout, "data"), failed]))[0]}`);
  assert.equal(await locks.acquire(name, { ifAvailable: true }), null);
  const next = locks.request(name, (lease) => lease.token);
  holder.child.stdin.end();
  assert.equal(await holder.status, 0);
  assert.ok(before < theirs && theirs < (await next));
}

const all = { ...cases, "the store excludes the command, both ways": excludesTheCommand };

describe("behaviour", { concurrency: 2 }, () => {
  for (const [number, [behaviour, check]] of Object.entries(all).entries()) {
    const isHeavy = behaviour === BURST || check === excludesTheCommand;
    describe(behaviour, { concurrency: isHeavy ? 3 : true }, () => {
      for (const [index, [title, [connect, address, wakes = true]]] of Object.entries(stores).entries()) {
        if ((behaviour === WAKE_UP && !wakes) || (check === excludesTheCommand && !address)) continue;
        const run = () => check(() => connect(number), `case-${index}-${number}-`, address);
        test(`${title}: ${behaviour}`, { timeout: 60_000 }, run);
      }
    });
  }
});
