// The JavaScript client whose requests `cargo xtask budgets` counts: node client.mjs URL [DATABASE]
//
// xtask/src/budgets/counts/client.rs describes the commands that it reads.
import "./slow-time.mjs";

import { argv, exit, stdin } from "node:process";
import { createInterface } from "node:readline";

import pg from "pg";
import { LockManager, postgres, redis } from "tenure";
import { lockTransaction } from "tenure/transaction";

/** So long that no renewal is counted. */
const TTL = 3_600_000;
const PERMITS = 4;

const [url, databaseName] = argv.slice(2);

async function openStore() {
  if (url.startsWith("redis")) return redis(url, { onWarning() {} });

  // The pool keeps its idle connections, because closing one would depend on time.
  const store = postgres(new pg.Pool({ connectionString: url, idleTimeoutMillis: 0 }), { onWarning() {} });
  await store.init();
  return store;
}

async function openDatabase() {
  // Loading the ORMs takes long, so only a client with a database does.
  const { MEASURED_CLIENTS } = await import("../fenced/measured-clients.mjs");
  return MEASURED_CLIENTS[databaseName](url);
}

const locks = new LockManager(await openStore(), { ttl: TTL });
const database = databaseName && (await openDatabase());
const held = [];

const acquire = async (options) => held.push(await locks.acquire("counted", options));
const work = (transaction) => database.sql(transaction, "UPDATE counter SET total = total + 1");

const COMMANDS = {
  lock: () => acquire({}),
  read: () => acquire({ mode: "shared" }),
  permit: () => acquire({ limit: PERMITS }),
  release: () => held.pop().release(),
  transaction: () => database.inTransaction(work),
  fenced: () => held.at(-1).fenced(database.db, work),
  locked: () =>
    database.inTransaction(async (transaction) => {
      await lockTransaction(transaction, "counted");
      await work(transaction);
    }),
};

console.log("done");
for await (const command of createInterface({ input: stdin })) {
  await COMMANDS[command]();
  console.log("done");
}
exit();
