// Compares the installed package with redis-semaphore and redlock on one Redis, and prints a Markdown table:
// node bench.mjs REDIS_URL.
import process from "node:process";

import { Redis } from "ioredis";
import { Mutex } from "redis-semaphore";
import Redlock from "redlock";
import { LockManager, redis } from "tenure";

import { quiet, sleep } from "./behaviour/helpers.mjs";

const url = process.argv[2];
if (!url) throw new Error("usage: node bench.mjs REDIS_URL");

const TTL = 30_000;
const [ROUNDS, ROUND_MS] = [21, 200];
const RELEASES = 51;
const [CLIENTS, CONTESTS, CONTEST_MS] = [8, 3, 1_500];

const connections = [];
const ioredis = () => connections[connections.push(new Redis(url)) - 1];

function tenure(target, options) {
  const locks = new LockManager(redis(target, { ...quiet, ...options }), { ttl: TTL });
  return (name) => locks.acquire(name);
}

/** Each opens a connection, and returns a function that waits for a lock. Retry intervals are the defaults. */
const libraries = {
  "Tenure, built-in client": () => tenure(url),
  "Tenure, built-in client, fair queue": () => tenure(url, { queue: "fair" }),
  "Tenure, ioredis": () => tenure(ioredis()),
  "redis-semaphore"() {
    const client = ioredis();
    return async (name) => {
      const mutex = new Mutex(client, name, { lockTimeout: TTL, acquireTimeout: 60_000 });
      await mutex.acquire();
      return mutex;
    };
  },
  redlock() {
    const redlock = new Redlock([ioredis()], { retryCount: -1 });
    return async (name) => {
      const lock = await redlock.lock(name, TTL);
      return { release: () => lock.unlock() };
    };
  },
};

const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

let names = 0;

/** Returns pairs per second, and the CPU time of each in µs. Each pair has a new name, as for one lock per order. */
async function uncontended([acquire]) {
  const [start, cpu] = [performance.now(), process.cpuUsage()];
  let count = 0;
  for (; performance.now() < start + ROUND_MS; count++) await (await acquire(`pair:${names++}`)).release();
  const { user, system } = process.cpuUsage(cpu);
  return { rate: (count * 1_000) / (performance.now() - start), cpu: (user + system) / count };
}

/** Returns the ms from the start of a release until another client has the lock. */
async function releaseToWaiter([holder, waiter]) {
  const held = await holder("wake-up");
  const next = waiter("wake-up").then((lock) => ({ lock, at: performance.now() }));
  // A random hold keeps the release out of step with the waiter's polls.
  await sleep(30 + Math.random() * 20);
  const start = performance.now();
  await held.release();
  const { lock, at } = await next;
  await lock.release();
  return at - start;
}

/** Returns how often per second the lock goes to another client than its last holder. */
async function contended(clients) {
  const end = performance.now() + CONTEST_MS;
  let [last, handOffs] = [undefined, 0];
  const takeTurns = async (acquire) => {
    while (performance.now() < end) {
      const lock = await acquire("contest");
      if (last && last !== acquire && performance.now() < end) handOffs++;
      last = acquire;
      await lock.release();
    }
  };
  await Promise.all(clients.map(takeTurns));
  return (handOffs * 1_000) / CONTEST_MS;
}

const rows = Object.entries(libraries).map(([name, open]) => ({
  name,
  clients: Array.from({ length: CLIENTS }, open),
}));

/** The libraries take turns, so that a change in the machine's load affects them all. */
async function alternate(rounds, measure) {
  const results = rows.map(() => []);
  for (let round = 0; round < rounds; round++) {
    for (const [index, { clients }] of rows.entries()) results[index].push(await measure(clients));
  }
  return results;
}

// The first rounds warm up the JIT compiler.
await alternate(5, uncontended);
const pairs = await alternate(ROUNDS, uncontended);
const wakeUps = await alternate(RELEASES, releaseToWaiter);
const contests = await alternate(CONTESTS, contended);
await Promise.all(connections.map((connection) => connection.quit()));

const figures = rows.map(({ name }, index) => ({
  name,
  rate: median(pairs[index].map(({ rate }) => rate)),
  cpu: median(pairs[index].map(({ cpu }) => cpu)),
  wakeUp: median(wakeUps[index]),
  handOffs: median(contests[index]),
}));
const best = (figure) =>
  Math.max(...figures.filter(({ name }) => !name.startsWith("Tenure")).map((row) => row[figure]));

console.log(
  `| Node ${process.versions.node} | pairs/s | of the faster peer | CPU per pair | release to waiter | hand-offs/s |`,
);
console.log("|---|---|---|---|---|---|");
for (const { name, rate, cpu, wakeUp, handOffs } of figures) {
  const cells = [rate.toFixed(0), (rate / best("rate")).toFixed(1), `${cpu.toFixed(0)}µs`, `${wakeUp.toFixed(1)}ms`];
  console.log(`| ${name} | ${cells.join(" | ")} | ${handOffs.toFixed(0)} |`);
}
