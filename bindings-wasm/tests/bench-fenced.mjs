// A fenced transaction beside a plain one: `node bench-fenced.mjs POSTGRES_URL`. Prints Markdown.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { argv } from "node:process";

import postgresJs from "postgres";
import { LockManager, memory, postgres } from "tenure";

import { CLIENTS, poolOf } from "./fenced/clients.mjs";

const ROUNDS = 5;
const ROUND_MS = 1_000;
const WARM_UP_CALLS = 20;
const UPDATE = "UPDATE counter SET total = total + 1";

const url = new URL(argv[2]);
const locks = new LockManager(memory());

/** Unlike in the tests, postgres.js prepares its statements, which is its default. */
const CONTENDERS = {
  "`pg`": (address) => CLIENTS.pg(address, 1),
  "postgres.js": (address) => {
    const db = postgresJs(address, { max: 1 });
    return { db, sql: (tx, text) => tx.unsafe(text), inTransaction: (work) => db.begin(work), close: () => db.end() };
  },
  Drizzle: (address) => CLIENTS.Drizzle(address, 1),
  Knex: (address) => CLIENTS.Knex(address, 1),
  Kysely: (address) => CLIENTS.Kysely(address, 1),
};

/** Counts how often a client sends something after it has heard from the server. */
async function startCounter() {
  const counter = { roundTrips: 0 };
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: url.hostname, port: url.port, noDelay: true });
    let hasHeard = true;
    server.on("data", () => (hasHeard = true));
    client.on("data", () => {
      if (hasHeard) counter.roundTrips++;
      hasHeard = false;
    });
    client.pipe(server).pipe(client);
  });

  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
  counter.url = url.href.replace(url.port, proxy.address().port);
  return counter;
}

/** Runs `measure` with a plain and a fenced transaction, both warmed up. */
async function withCalls(client, measure) {
  const work = (transaction) => client.sql(transaction, UPDATE);
  const plain = () => client.inTransaction(work);
  const callsOf = (lease) => ({ plain, fenced: () => lease.fenced(client.db, work) });

  for (let count = 0; count < WARM_UP_CALLS; count++) {
    await locks.request("bench", (lease) => callsOf(lease).fenced().then(plain));
  }
  const figures = await locks.request("bench", (lease) => measure(callsOf(lease)));
  await client.close();
  return figures;
}

async function roundTripsOf(call, counter) {
  const before = counter.roundTrips;
  await call();
  return counter.roundTrips - before;
}

async function callsInOneRound(call) {
  const end = performance.now() + ROUND_MS;
  let calls = 0;
  for (; performance.now() < end; calls++) await call();
  return calls;
}

async function rateRatio({ plain, fenced }) {
  const ratios = [];
  for (let round = 0; round < ROUNDS; round++) {
    ratios.push((await callsInOneRound(fenced)) / (await callsInOneRound(plain)));
  }
  return ratios.toSorted((a, b) => a - b)[Math.floor(ROUNDS / 2)];
}

const setup = poolOf(url.href, 1);
await postgres(setup).init();
await setup.query("CREATE TABLE counter AS SELECT 0 AS total");
await setup.end();
const counter = await startCounter();

console.log("| Client | round trips, plain | fenced | a lease's first call | fenced rate, of the plain one |");
console.log("|---|---|---|---|---|");
for (const [name, open] of Object.entries(CONTENDERS)) {
  const roundTrips = await withCalls(open(counter.url), async ({ plain, fenced }) => {
    const first = await roundTripsOf(fenced, counter);
    return [await roundTripsOf(plain, counter), await roundTripsOf(fenced, counter), first];
  });
  const ratio = await withCalls(open(url.href), rateRatio);
  console.log(`| ${name} | ${roundTrips.join(" | ")} | ${ratio.toFixed(2)} |`);
}
