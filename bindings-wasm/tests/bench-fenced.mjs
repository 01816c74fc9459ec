// A fenced transaction beside a plain one: `node bench-fenced.mjs POSTGRES_URL`. Prints Markdown.
import { argv } from "node:process";

import { LockManager, memory, postgres } from "tenure";

import { poolOf } from "./fenced/clients.mjs";
import { MEASURED_CLIENTS } from "./fenced/measured-clients.mjs";

const ROUNDS = 5;
const ROUND_MS = 1_000;
const WARM_UP_CALLS = 20;
const UPDATE = "UPDATE counter SET total = total + 1";

const url = new URL(argv[2]);
const locks = new LockManager(memory());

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

console.log("| Client | fenced rate, of the plain one |\n|---|---|");
for (const [name, open] of Object.entries(MEASURED_CLIENTS)) {
  const ratio = await withCalls(open(url.href), rateRatio);
  console.log(`| ${name} | ${ratio.toFixed(2)} |`);
}
