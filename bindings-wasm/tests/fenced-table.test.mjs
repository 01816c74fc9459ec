// Runs the table of outcomes that every language shares.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { fenced } from "tenure";
import { lose } from "tenure/testing";

import { deferred, until } from "./behaviour/helpers.mjs";
import { openClient } from "./fenced/clients.mjs";
import { AT_MOST, counter, managerOf, otherUrl, url } from "./fenced/database.mjs";
import { skipper } from "./skip-time.mjs";

const TABLE = new URL("../../adapters/fenced/tests/outcomes.tsv", import.meta.url);
const TRAITS = ["-", "abandons", "awaits"];
const TOLD = {
  LeaseLostError: "lost",
  StaleTokenError: "stale",
  CommitUnknownError: "unknown",
  TypeError: "refused",
  RangeError: "own-error",
  error: "failed",
  Error: "not-committed",
};

const lines = readFileSync(TABLE, "utf8").match(/^[^#\n].*/gm);
const [columns, ...cells] = lines.map((line) => line.split("\t"));
const rows = cells.map((row) => Object.fromEntries(columns.map((column, index) => [column, row[index]])));

const nothing = () => {};
const fail = () => Promise.reject(new RangeError("the block's own error"));

/** Runs the form of `row`. */
async function run(row, name, t) {
  const { locks, store, warnings } = managerOf(t);
  const pool = openClient(t, "pg", url).db;
  const poolOf = (where) =>
    where === "same-client" ? pool : openClient(t, "pg", where === "same-database" ? url : otherUrl).db;
  const options = { atMost: row.at_most === "-" ? undefined : AT_MOST };
  const hasBegun = deferred();
  const rejected = deferred();
  let isEnding = false;

  const block = (call) => async (client) => {
    hasBegun.resolve();
    await client.query(`UPDATE counters SET total = total + 1 WHERE name = '${name}'`);

    const [action, where] = row.inside.split(":");
    if (action === "fail") await fail();
    if (action === "break" || action === "lose") assert.ok(lose(store, name));
    if (action === "nest") await call(poolOf(where), nothing);
    if (action === "race") await sleep(400);
    if (action === "outlast") {
      skipper(t)(AT_MOST);
      await rejected.promise;
    }

    if (row.sql !== "-") await client.query(row.sql).catch(nothing);
    isEnding = true;
  };
  const callWith = async (call) => {
    const race = () => call(poolOf("other-database"), () => isEnding);
    const rival = row.inside !== "race" || hasBegun.promise.then(race);
    await call(pool, block(call));
    assert.ok(await rival, "the other call did not wait");
  };
  const work = async (lease) => {
    if (row.before === "check") lease.check();
    if (row.before === "failed-call") await assert.rejects(lease.fenced(pool, fail), RangeError);
    await callWith((...args) => lease.fenced(...args));
    if (row.after === "break") assert.ok(lose(store, name));
  };

  const forms = {
    lock: () => callWith((db, own) => locks.fenced(name, db, options, own)),
    token: () => callWith((...args) => fenced(name, 1n, ...args)),
    callback: () => locks.request(name, options, work),
    async scope() {
      await using lease = await locks.acquire(name, options);
      assert.ok(lease.name === name && lease.token > 0n);
      await work(lease);
    },
  };
  if (row.before === "higher-token") await fenced(name, 2n ** 62n, pool, nothing);
  try {
    await forms[row.form]();
    if (row.form === "scope") assert.match(warnings.join("\n"), /committed, but .* has ended/);
  } finally {
    rejected.resolve();
    if (row.inside === "outlast") await until(() => warnings.length > 0);
  }
}

for (const row of rows.filter(({ needs }) => TRAITS.includes(needs))) {
  test(`the caller is told what the database holds: ${row.name}`, { timeout: 120_000 }, async (t) => {
    const { name, total } = await counter(t);
    const told = await run(row, name, t).then(
      () => "committed",
      (error) => TOLD[error.name] ?? error,
    );
    assert.deepEqual([told, await total()], [row.told, Number(row.total)]);
  });
}

test("a scope on a multi-lock only logs a loss unless it has read the signal", async (t) => {
  const { locks, store } = managerOf(t);
  const { name } = await counter(t);
  const pool = openClient(t, "pg", url).db;

  const scope = async (use) => {
    await using leases = await locks.acquireAll([name, `${name} b`]);
    await leases.fenced(pool, () => use(leases));
    lose(store, name);
  };
  await scope((leases) => leases.get(name).token);
  await assert.rejects(
    scope((leases) => leases.signal),
    { name: "LeaseLostError", committed: 1 },
  );
});
