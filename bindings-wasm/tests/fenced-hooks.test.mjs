// What a caller is told if its two functions fail after a commit, as an after-commit hook can.
import assert from "node:assert/strict";
import { test } from "node:test";

import { openClient } from "./fenced/clients.mjs";
import { counter, managerOf, never, url } from "./fenced/database.mjs";

const limit = { timeout: 120_000 };

/** The transaction objects around a `pg` client. Tenure cannot find the client in the last. */
const SHAPES = {
  "a pg client": (client) => client,
  "an object with a pg client": (client) => ({ connection: client, query: client.query.bind(client) }),
  "an opaque object": (client) => ({ query: client.query.bind(client) }),
};

/** Returns two functions that call `afterCommit` after each commit. */
function functionsOf(t, shape, afterCommit) {
  const pool = openClient(t, "pg", url).db;
  return {
    async runTransaction(work) {
      const client = await pool.connect();
      try {
        await client.query("BEGIN");
        await work(shape(client));
        await client.query("COMMIT");
        await afterCommit(client);
      } finally {
        client.release(true);
      }
    },
    runQuery: (transaction, text, values) => transaction.query(text, values),
  };
}

const writeTo = (name) => (transaction) => transaction.query(`UPDATE counters SET total = 1 WHERE name = '${name}'`);
const divideByZero = (client) => client.query("SELECT 1 / 0");

for (const [title, shape] of Object.entries(SHAPES)) {
  test(`on ${title}, a hook's error after the install is only a warning`, limit, async (t) => {
    const [{ name, total }, { locks, warnings }] = [await counter(t), managerOf(t)];
    const hook = t.mock.fn(() => {}, divideByZero, { times: 1 });

    await locks.fenced(name, functionsOf(t, shape, hook), writeTo(name));
    assert.equal(await total(), 1);
    assert.match(warnings.join("\n"), /^[^\n]*installs the token.*division by zero$/);
  });

  test(`on ${title}, a hook's SQLSTATE does not count as a refused commit`, limit, async (t) => {
    const { name, holder, total } = await counter(t);
    const lease = await holder(1);
    const hook = t.mock.fn(divideByZero, () => {}, { times: 1 });

    await assert.rejects(lease.fenced(functionsOf(t, shape, hook), writeTo(name)), { code: "22012" });
    await lease.release();
    const isWatched = title !== "an opaque object";
    assert.throws(() => lease.check(), { committed: isWatched ? 1 : 0, commitUnknown: !isWatched });
    assert.equal(await total(), 1);
  });
}

test("a hook's own rolled-back transaction is not taken for the fenced one", limit, async (t) => {
  const { name, holder, total } = await counter(t);
  const rolledBack = Object.assign(new Error("the hook's own"), { code: "TRANSACTION_ROLLED_BACK" });
  const hook = t.mock.fn(
    () => Promise.reject(rolledBack),
    async () => {},
    { times: 1 },
  );

  const call = (await holder(1)).fenced(functionsOf(t, SHAPES["an opaque object"], hook), writeTo(name));
  await assert.rejects(call, { name: "CommitUnknownError", cause: rolledBack });
  assert.equal(await total(), 1);
});

test("an install that may have failed is checked before the block", limit, async (t) => {
  // The check itself offers token 1, so that one needs no install.
  const lease = await (await counter(t)).holder(2);
  const functions = functionsOf(t, SHAPES["an opaque object"], never);
  const failBeforeCommit = (work) => (transaction) => work(transaction).then(() => divideByZero(transaction));
  const failing = { ...functions, runTransaction: (work) => functions.runTransaction(failBeforeCommit(work)) };

  await assert.rejects(lease.fenced(failing, never), { code: "22012" });
});
