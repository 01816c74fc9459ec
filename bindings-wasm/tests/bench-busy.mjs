// Measures one process with many tasks beside its fastest peer, on loopback and with a delay, and prints a Markdown table:
// node bench-busy.mjs REDIS_URL POSTGRES_URL.
import { fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import process from "node:process";

import { Redis } from "ioredis";
import { Pool } from "pg";
import { Mutex } from "redis-semaphore";
import { LockManager, postgres, redis } from "tenure";

import { quiet } from "./behaviour/helpers.mjs";

const [redisUrl, postgresUrl] = process.argv.slice(2);
if (!postgresUrl) throw new Error("usage: node bench-busy.mjs REDIS_URL POSTGRES_URL");

const TTL = 30_000;
const DELAY_MS = 0.5;
/** The JIT compiler needs tens of thousands of pairs. */
const WARM_UP_ROUNDS = 15;
const ROUNDS = 11;
const ROUND_MS = 300;
const POOL_SIZE = 16;

const CREATE = "CREATE TABLE IF NOT EXISTS plain_lock (name text PRIMARY KEY, owner text, until timestamptz)";
const UPSERT = `INSERT INTO plain_lock VALUES ($1, $2, now() + interval '${TTL} ms')
  ON CONFLICT (name) DO UPDATE SET owner = $2, until = excluded.until WHERE plain_lock.until <= now()`;
const EXPIRE = "UPDATE plain_lock SET until = now() WHERE name = $1 AND owner = $2";

const run = randomUUID().slice(0, 8);
let names = 0;
const distinctName = () => `order:${run}:${names++}`;
const sameName = () => `busy:${run}`;

// A contestant has a `label`, a `pair` that acquires and releases a lock, and a `close`.

function tenure(store, closeClient) {
  const locks = new LockManager(store, { ttl: TTL });
  return {
    label: "Tenure",
    async pair(name) {
      const lease = await locks.acquire(name);
      if (!(await lease.release())) throw new Error("a release was not confirmed");
    },
    async close() {
      await locks.close();
      await store.close();
      await closeClient?.();
    },
  };
}

function redisSemaphore(url, enableAutoPipelining) {
  const client = new Redis(url, { enableAutoPipelining });
  return {
    label: enableAutoPipelining ? "redis-semaphore, auto-pipelining" : "redis-semaphore",
    async pair(name) {
      const mutex = new Mutex(client, name, { lockTimeout: TTL, acquireTimeout: 60_000 });
      await mutex.acquire();
      await mutex.release();
    },
    close: () => client.quit(),
  };
}

async function upsert(url) {
  const pool = new Pool({ connectionString: url, max: POOL_SIZE });
  await pool.query(CREATE);
  return {
    label: "a plain upsert",
    async pair(name) {
      const values = [name, randomUUID()];
      for (const statement of [UPSERT, EXPIRE]) {
        const { rowCount } = await pool.query(statement, values);
        if (rowCount !== 1) throw new Error("a plain lock was not free, or not held");
      }
    },
    close: () => pool.end(),
  };
}

function onRedis(url) {
  return [tenure(redis(url, quiet)), redisSemaphore(url, false), redisSemaphore(url, true)];
}

async function onPostgres(url) {
  const pool = new Pool({ connectionString: url, max: POOL_SIZE });
  const store = postgres(pool, quiet);
  await store.init();
  return [tenure(store, () => pool.end()), await upsert(url)];
}

const CASES = [
  { title: "Redis, 64 tasks on distinct locks", url: redisUrl, open: onRedis, tasks: 64, nextName: distinctName },
  { title: "Redis, 16 tasks on one lock", url: redisUrl, open: onRedis, tasks: 16, nextName: sameName },
  {
    title: "PostgreSQL, 64 tasks on distinct locks",
    url: postgresUrl,
    open: onPostgres,
    tasks: 64,
    nextName: distinctName,
  },
];

const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

/** Returns the grants per second, and this process's CPU time for each in µs. */
async function round({ pair }, { tasks, nextName }) {
  const cpu = process.cpuUsage();
  const end = performance.now() + ROUND_MS;
  let pairs = 0;
  let pairsInTime = 0;
  const work = async () => {
    while (performance.now() < end) {
      await pair(nextName());
      pairs++;
      // Waiters that poll take long to finish, which says nothing about their rate.
      if (performance.now() < end) pairsInTime++;
    }
  };
  await Promise.all(Array.from({ length: tasks }, work));

  const { user, system } = process.cpuUsage(cpu);
  return { rate: (pairsInTime * 1_000) / ROUND_MS, cpu: (user + system) / pairs };
}

/** Returns each contestant's medians. They take turns, so that a change in the machine's load affects them all. */
async function compare(contestants, load) {
  const results = contestants.map(() => []);
  for (let count = 0; count < WARM_UP_ROUNDS + ROUNDS; count++) {
    for (const [index, contestant] of contestants.entries()) results[index].push(await round(contestant, load));
  }

  return contestants.map(({ label }, index) => {
    const rounds = results[index].slice(WARM_UP_ROUNDS);
    return { label, rate: median(rounds.map(({ rate }) => rate)), cpu: median(rounds.map(({ cpu }) => cpu)) };
  });
}

async function printRow(title, url, load) {
  const contestants = await load.open(url);
  const [ours, ...peers] = await compare(contestants, load);
  await Promise.all(contestants.map(({ close }) => close()));

  const [peer] = peers.toSorted((a, b) => b.rate - a.rate);
  const cells = [
    title,
    ours.rate.toFixed(0),
    (ours.rate / peer.rate).toFixed(2),
    `${ours.cpu.toFixed(0)}µs`,
    peer.label,
    peer.rate.toFixed(0),
    `${peer.cpu.toFixed(0)}µs`,
  ];
  console.log(`| ${cells.join(" | ")} |`);
}

/** The relay has a process of its own, so that its CPU time is not counted. */
async function startRelay(target) {
  const url = new URL(target);
  const relay = fork(new URL("bench-relay.mjs", import.meta.url), [url.hostname, url.port, `${DELAY_MS}`]);
  const [port] = await once(relay, "message");
  url.host = `127.0.0.1:${port}`;
  return { url: url.href, stop: () => relay.disconnect() };
}

const headings = [
  `Node ${process.versions.node}`,
  "grants/s",
  "of the peer",
  "CPU per pair",
  "fastest peer",
  "its grants/s",
  "its CPU per pair",
];
console.log(`| ${headings.join(" | ")} |`);
console.log(`|${"---|".repeat(headings.length)}`);
for (const load of CASES) {
  await printRow(load.title, load.url, load);

  const relay = await startRelay(load.url);
  await printRow(`${load.title}, with ${DELAY_MS} ms of delay`, relay.url, load);
  relay.stop();
}
