// Measures free locks on one Redis, without and beside processes that wait for other locks, and prints a Markdown table:
// node bench-fleet.mjs REDIS_URL.
import { fork } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import process from "node:process";

import { Redis } from "ioredis";
import { LockManager, redis } from "tenure";

import { quiet, sleep } from "./behaviour/helpers.mjs";

const url = process.argv[2];
if (!url) throw new Error("usage: node bench-fleet.mjs REDIS_URL");

const TTL = 30_000;
const ROUNDS = 7;
const ROUND_MS = 500;
const CLIENT_COUNTS = [1, 8, 32];
const WAITERS = 32;

/** After this many ms, new waiters poll at their usual pace, and former ones have no subscription. */
const SETTLE_MS = 2_500;

const COMPARE_AND_DELETE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end";

const connections = [];
let names = 0;

/** Returns a function that acquires and releases a lock, on a connection of its own. */
function tenure() {
  const locks = new LockManager(redis(url, quiet), { ttl: TTL });
  return async (name) => {
    const lease = await locks.acquire(name);
    if (!(await lease.release())) throw new Error("a release was not confirmed");
  };
}

/** As `tenure`, for a lock without tokens or wake-ups. */
function bare() {
  const client = new Redis(url, { scripts: { unlock: { lua: COMPARE_AND_DELETE, numberOfKeys: 1 } } });
  connections.push(client);
  return async (name) => {
    const nonce = randomUUID();
    await client.set(name, nonce, "PX", TTL, "NX");
    if (!(await client.unlock(name, nonce))) throw new Error("a bare lock was not held");
  };
}

/** Returns the pairs per second of all `clients` together. */
async function rateOf(clients) {
  const start = performance.now();
  let pairs = 0;
  const work = async (pair) => {
    for (; performance.now() < start + ROUND_MS; pairs++) await pair(`pair:${names++}`);
  };
  await Promise.all(clients.map(work));
  return (pairs * 1_000) / (performance.now() - start);
}

async function measure(fleets) {
  const rates = [];
  for (const fleet of fleets) rates.push({ tenure: await rateOf(fleet.tenure), bare: await rateOf(fleet.bare) });
  return rates;
}

async function startWaiter(holder, name) {
  await holder.acquire(name);
  const child = fork(new URL("bench-fleet-waiter.mjs", import.meta.url), [url, name]);
  child.on("exit", (code) => {
    if (code !== 0) throw new Error(`the waiter for ${name} has failed`);
  });
  await once(child, "message");
  return child;
}

async function tell(waiters, command) {
  for (const waiter of waiters) waiter.send(command);
  await Promise.all(waiters.map((waiter) => once(waiter, "message")));
  await sleep(SETTLE_MS);
}

function spread(values) {
  const sorted = values.toSorted((a, b) => a - b);
  return { least: sorted[0], median: sorted[sorted.length >> 1], most: sorted.at(-1) };
}

function printRow(count, rounds) {
  const median = (figure) => spread(rounds.map(figure)).median;
  const kept = spread(rounds.map(({ alone, beside }) => beside.tenure / alone.tenure));
  const cells = [
    count,
    median(({ alone }) => alone.tenure).toFixed(0),
    median(({ alone }) => alone.tenure / alone.bare).toFixed(2),
    median(({ beside }) => beside.tenure).toFixed(0),
    median(({ beside }) => beside.tenure / beside.bare).toFixed(2),
    kept.median.toFixed(2),
    `${kept.least.toFixed(2)} to ${kept.most.toFixed(2)}`,
  ];
  console.log(`| ${cells.join(" | ")} |`);
}

const holder = new LockManager(redis(url, quiet), { ttl: TTL });
const waiters = await Promise.all(
  Array.from({ length: WAITERS }, (_, number) => startWaiter(holder, `held:${number}`)),
);
const fleets = CLIENT_COUNTS.map((length) => ({
  tenure: Array.from({ length }, tenure),
  bare: Array.from({ length }, bare),
}));

// This warms up the JIT compiler.
await measure(fleets);
const rounds = fleets.map(() => []);
for (let round = 0; round < ROUNDS; round++) {
  const alone = await measure(fleets);
  await tell(waiters, "wait");
  const beside = await measure(fleets);
  await tell(waiters, "leave");
  for (const [index, ofFleet] of rounds.entries()) ofFleet.push({ alone: alone[index], beside: beside[index] });
}

for (const waiter of waiters) waiter.disconnect();
await Promise.all([holder.close(), ...connections.map((connection) => connection.quit())]);

const headings = [
  `clients in Node ${process.versions.node}`,
  "pairs/s without waiters",
  "of the bare lock",
  `pairs/s beside ${WAITERS} waiters`,
  "of the bare lock",
  "of the rate without waiters",
  "least to most",
];
console.log(`| ${headings.join(" | ")} |`);
console.log(`|${"---|".repeat(headings.length)}`);
for (const [index, count] of CLIENT_COUNTS.entries()) printRow(count, rounds[index]);
