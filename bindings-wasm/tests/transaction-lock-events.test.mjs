// The hooks of `lockTransaction`: the end of a call, and the warning about its long wait.
import assert from "node:assert/strict";
import { test } from "node:test";

import { lockTransaction } from "tenure/transaction";

import { until } from "./behaviour/helpers.mjs";
import { hasWaiter } from "./fenced/database.mjs";
import { skipper } from "./skip-time.mjs";
import { BUSY, PAST_WARNING, begin, holding, limit } from "./transaction-lock-cases.mjs";

/** Resolves to a function that runs queries in a transaction, and the limit of each wait that it has sent, in ms. */
async function watched(t) {
  const client = await begin(t);
  const waits = [];
  const query = (text) => {
    const wait = /'tenure\.xact_wait', CAST\((\d+)/.exec(text);
    if (wait) waits.push(Number(wait[1]));
    return client.query(text);
  };
  return { query, waits };
}

/** Resolves when a call for each key has waited beyond the time of the warning, and has then got its lock. */
async function waitLong(t, skip, keys, options) {
  const holder = await begin(t);
  for (const key of keys) await lockTransaction(holder, key);
  const waiters = await Promise.all(keys.map(() => watched(t)));

  const calls = keys.map((key, index) => lockTransaction(waiters[index].query, key, { mode: "shared", ...options }));
  skip(PAST_WARNING);
  await until(() => waiters.every(({ waits }) => waits.length > 0));
  await Promise.all([...calls, holder.query("COMMIT")]);
  for (const { query } of waiters) await query("COMMIT");
}

test("each call ends with one event", limit, async (t) => {
  const holder = await holding(t, "ends");
  const client = await begin(t);
  const ends = [];
  const lock = (key, options) => lockTransaction(client, key, { onRequestEnd: (end) => ends.push(end), ...options });

  await assert.rejects(lock("ends", { timeout: 200 }), BUSY);
  await assert.rejects(lock("ends", { signal: AbortSignal.timeout(50) }), { name: "TimeoutError" });
  await assert.rejects(lock("ends", { signal: AbortSignal.abort() }), { name: "AbortError" });
  await holder.query("COMMIT");
  for (const key of ["ends", -7n, [1, 2]]) await lock(key);
  await assert.rejects(lock(1.5), TypeError);
  await client.query("COMMIT");
  await assert.rejects(lock("ends"), /no transaction is open/);

  assert.deepEqual(
    ends.map(({ lock, outcome, heldMs }) => [lock, outcome, heldMs]),
    [
      ["ends", "busy", 0],
      ["ends", "busy", 0],
      ["ends", "cancelled", 0],
      ["ends", "granted", 0],
      ["number:-7", "granted", 0],
      ["pair:1,2", "granted", 0],
      ["", "failed", 0],
      ["ends", "failed", 0],
    ],
  );
  assert.ok(ends[0].waitedMs >= 200);
});

test("a wait without slices is interrupted once, and warns on the console by default", limit, async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const holder = await holding(t, "once");
  await holder.query("SET application_name = 'billing'");
  const { query, waits } = await watched(t);

  const locking = lockTransaction(query, "once");
  skipper(t)(29_000);
  await until(async () => waits.includes(0) && (await hasWaiter()));
  await Promise.all([locking, holder.query("COMMIT")]);

  // On a slow machine, the warning is due before the first wait.
  assert.ok(waits.length <= 2 && waits[0] <= 1_050, `${waits}`);
  const messages = warn.mock.calls.map((call) => call.arguments[0].replaceAll(/\d+ s/g, "N s"));
  const backend = `backend ${holder.processID}, application "billing", client 127.0.0.1, idle in transaction`;
  assert.deepEqual(messages, [
    `tenure: still waiting for "once" after N s: its holder is ${backend}, transaction open for N s`,
  ]);
});

test("a crowd warns once, and a later one again", limit, async (t) => {
  const skip = skipper(t);
  const onWarning = t.mock.fn();

  await waitLong(t, skip, ["crowd", "crowd", "crowd"], { onWarning });
  assert.equal(onWarning.mock.callCount(), 1);
  await waitLong(t, skip, ["crowd"], { onWarning });
  assert.equal(onWarning.mock.callCount(), 2);
});

test("a process gives ten warnings in a minute, and counts the rest", limit, async (t) => {
  const skip = skipper(t);
  const warnings = [];
  const keys = Array.from({ length: 12 }, (_, index) => [index, 0]);

  await waitLong(t, skip, keys, { onWarning: (message) => warnings.push(message) });
  assert.equal(warnings.length, 10);
  skip(PAST_WARNING);
  await until(() => warnings.length > 10);
  assert.deepEqual(warnings.slice(10), ["2 further long waits were not logged"]);
});

test("a hook that throws does not fail the call", limit, async (t) => {
  const error = t.mock.method(console, "error", () => {});
  const fail = () => assert.fail("a mistake");

  await waitLong(t, skipper(t), ["mistake"], { onWarning: fail, onRequestEnd: async () => fail() });
  const messages = error.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(messages, ["tenure: onWarning threw", "tenure: onRequestEnd threw"]);
});
