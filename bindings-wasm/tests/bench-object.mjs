// Prints what a contended Durable Object costs in workerd, with its queue and with waiters that race.
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { serve } from "./workerd.mjs";

/** Round trips, in ms. */
const NEAR = 10;
const FAR = 150;
const DISTANCES = {
  near: () => NEAR,
  "every fifth far": (index) => (index % 5 === 1 ? FAR : NEAR),
  far: () => FAR,
};

const OVERLOAD_SECONDS = 20;

const cleanUps = [];
const origin = await serve(
  { after: (cleanUp) => cleanUps.push(cleanUp) },
  join(import.meta.dirname, "pages/contention.js"),
  {
    date: "2026-01-01",
    objects: { LOCKS: "LockObject" },
  },
);

/** Sends one request at each of the `times`, in ms, and returns what happened to them. */
async function run(times, distance, options) {
  const name = randomUUID();
  const call = async (time, index) => {
    await sleep(time);
    const body = JSON.stringify({ name, roundTrip: distance(index), ...options });
    return (await fetch(origin, { method: "POST", body })).json();
  };
  const calls = await Promise.all(times.map(call));

  const served = calls.filter(({ token }) => token);
  const overtakers = (one) => served.filter(({ arrival, token }) => arrival > one.arrival && token < one.token);
  return {
    served: served.length,
    cost: (calls.reduce((sum, { requests }) => sum + requests, 0) / served.length).toFixed(1),
    longestWait: `${(Math.max(...served.map(({ wait }) => wait)) / 1_000).toFixed(1)} s`,
    overtaken: Math.max(...served.map((one) => overtakers(one).length)),
  };
}

function printRow(...cells) {
  console.log(`| ${cells.join(" | ")} |`);
}

function printHead(...titles) {
  printRow(...titles);
  console.log(`|${"---|".repeat(titles.length)}`);
}

async function bursts() {
  printHead("Burst", "Distance", "Waiters", "Requests a grant", "Longest wait", "Most overtakings of one waiter");
  for (const [size, distance] of [
    [10, "near"],
    [30, "near"],
    [60, "near"],
    [30, "every fifth far"],
    [30, "far"],
  ]) {
    const times = Array.from({ length: size }, () => 0);
    for (const races of [false, true]) {
      const { cost, longestWait, overtaken } = await run(times, DISTANCES[distance], { races, timeout: 60_000 });
      printRow(size, distance, races ? "race" : "queue", cost, longestWait, overtaken);
    }
  }
}

async function overload() {
  printHead("Distance", "Callers a second", "Served: queue", "race", "ratio", "Requests a grant: queue", "race");
  for (const [distance, rate] of [
    ["near", 12],
    ["near", 30],
    ["every fifth far", 30],
    ["far", 6],
    ["far", 30],
  ]) {
    const times = Array.from({ length: rate * OVERLOAD_SECONDS }, () => Math.random() * OVERLOAD_SECONDS * 1_000);
    const queue = await run(times, DISTANCES[distance], { races: false, timeout: 1_000 });
    const race = await run(times, DISTANCES[distance], { races: true, timeout: 1_000 });
    printRow(distance, rate, queue.served, race.served, (queue.served / race.served).toFixed(2), queue.cost, race.cost);
  }
}

try {
  await bursts();
  console.log();
  await overload();
} finally {
  for (const cleanUp of cleanUps) await cleanUp();
}
