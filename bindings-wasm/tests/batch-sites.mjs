// Stores on real servers whose clients record each acquire or release that they send, and can hold one back.
import { Redis } from "ioredis";
import { Pool } from "pg";
import { LockManager, postgres, redis } from "tenure";

import { deferred, quiet } from "./behaviour/helpers.mjs";

/** No lease with it expires or is renewed in a test. */
const TTL = 600_000;

let count = 0;

/** Returns names that no other test has. */
export const newNames = (length) => Array.from({ length }, () => `lock:${count++}`);

export const acquireEach = (locks, names) => Promise.all(names.map((name) => locks.acquire(name)));

export const releaseEach = (leases) => Promise.all(leases.map((lease) => lease.release()));

class Traffic {
  /** Each has a `kind` and a `size`, which is 1 for a request that is sent alone. */
  sent = [];
  #gate;

  get batches() {
    return this.sent.filter(({ size }) => size > 1);
  }

  /** Holds back the next batch. `reached` resolves when it is there, and `open` sends it. */
  holdNextBatch() {
    const reached = deferred();
    const opened = deferred();
    this.#gate = { reached, opened };
    return { reached: reached.promise, open: opened.resolve };
  }

  async pass(message, send) {
    const gate = message?.size > 1 && this.#gate;
    if (gate) {
      this.#gate = undefined;
      gate.reached.resolve();
      await gate.opened.promise;
    }
    if (message) this.sent.push(message);
    return send();
  }
}

/** Returns a manager whose server is checked and has the scripts. `failedLocks` shows failures that a retry has hidden. */
async function warmedUp(t, store, traffic, disconnect) {
  const failedLocks = new Set();
  const locks = new LockManager(store, { ttl: TTL, onError: (_, { lock }) => failedLocks.add(lock) });
  t.after(() => store.close().then(disconnect));

  for (const size of [1, 3]) await releaseEach(await acquireEach(locks, newNames(size)));
  traffic.sent.length = 0;
  return { locks, store, traffic, failedLocks };
}

function scriptOf(name, [, keyCount, ...rest]) {
  if (name !== "evalsha") return undefined;

  const args = rest.slice(Number(keyCount));
  const isBatch = rest[0].endsWith("__tenure:1:token");
  if (isBatch) return { kind: args[2] === "0" ? "release" : "acquire", size: keyCount - 1, args };
  return { kind: keyCount === "1" ? "other" : "acquire", size: 1 };
}

/** `editAnswer` may replace the answer to each command. */
export function onRedis(t, url, { client: clientOptions, store: storeOptions, editAnswer = (it) => it } = {}) {
  const traffic = new Traffic();
  const client = new Redis(url, clientOptions);
  const call = client.call.bind(client);
  client.call = (name, args) => traffic.pass(scriptOf(name, args), () => call(name, args).then(editAnswer));
  return warmedUp(t, redis(client, { ...quiet, ...storeOptions }), traffic, () => client.disconnect());
}

function statementOf(text, values) {
  if (text.includes("length($1::bytea) / 64")) return { kind: "acquire", size: values[0].length / 64 };
  if (text.includes("length($1::bytea) / 48")) return { kind: "release", size: values[0].length / 48 };
  return values?.length > 0 ? { kind: "other", size: 1 } : undefined;
}

export async function onPostgres(t, url, max = 10) {
  const traffic = new Traffic();
  const pool = new Pool({ connectionString: url, max });
  pool.on("connect", (client) => {
    const query = client.query.bind(client);
    client.query = (text, values, callback) =>
      callback ? query(text, values, callback) : traffic.pass(statementOf(text, values), () => query(text, values));
  });

  const store = postgres(pool, quiet);
  await store.init();
  return { ...(await warmedUp(t, store, traffic, () => pool.end())), pool };
}
