// The work of a fenced call, and of a transaction's locks, grows linearly with the number of names.
import assert from "node:assert/strict";
import { Session } from "node:inspector";
import { describe, test } from "node:test";

// Only functions that are compiled afterwards are counted, so the package is imported below.
const session = new Session();
session.connect();
session.post("Profiler.enable");
session.post("Profiler.startPreciseCoverage", { callCount: true });

// A held lease wakes every second, which would add more work on a slower machine. Such timers are put off while counting.
const { setTimeout: setRealTimeout } = globalThis;
let isCounting = false;
globalThis.setTimeout = (callback, delay, ...values) =>
  isCounting && delay >= 100 ? setRealTimeout(callback, 1e9).unref() : setRealTimeout(callback, delay, ...values);

const { fenced } = await import("tenure");
const { lockTransaction } = await import("tenure/transaction");
const { CLIENTS, openClient } = await import("./fenced/clients.mjs");
const { managerOf, otherUrl, url } = await import("./fenced/database.mjs");

const limit = { timeout: 120_000 };
const FEW = 20;
const MANY = 200;

/** Returns how often the package's functions were called since the last time. Those include what WebAssembly imports. */
function takeCalls() {
  let scripts;
  session.post("Profiler.takePreciseCoverage", (_, { result }) => (scripts = result));

  const functions = scripts.filter((one) => one.url.includes("/node_modules/tenure/")).flatMap((one) => one.functions);
  return functions.reduce((sum, { ranges }) => sum + ranges[0].count, 0);
}

let usedNames = 0;

async function callsForEachName(count, action) {
  const names = Array.from({ length: count }, () => `name ${usedNames++}`);
  takeCalls();
  isCounting = true;
  await action(names).finally(() => (isCounting = false));
  return takeCalls() / count;
}

async function assertLinear(action) {
  // The first call also loads the modules.
  await callsForEachName(1, action);

  const few = await callsForEachName(FEW, action);
  const many = await callsForEachName(MANY, action);
  assert.ok(few > 1, "nothing was counted");
  assert.ok(many < 1.25 * few, `a name takes ${few} calls among ${FEW}, and ${many} among ${MANY}`);
}

for (const kind of Object.keys(CLIENTS)) {
  describe(kind, () => {
    test("a fenced multi-lock", limit, async (t) => {
      const { db } = openClient(t, kind, url);
      const { locks } = managerOf(t);
      await assertLinear((names) => locks.fenced(names, db, () => {}));
    });

    test("the locks of one transaction", limit, async (t) => {
      const { inTransaction } = openClient(t, kind, url);
      const lockAll = (transaction, names) => Promise.all(names.map((name) => lockTransaction(transaction, name)));
      await assertLinear((names) => inTransaction((transaction) => lockAll(transaction, names)));
    });
  });
}

test("a block that throws, which gives each lease an error", limit, async (t) => {
  const { db } = openClient(t, "pg", url);
  const { locks } = managerOf(t);
  const fail = () => Promise.reject(new RangeError("no stock"));
  await assertLinear((names) => assert.rejects(locks.fenced(names, db, fail), RangeError));
});

test("a multi-lock inside the block of another", limit, async (t) => {
  const { db } = openClient(t, "pg", url);
  const { db: other } = openClient(t, "pg", otherUrl);
  const { locks } = managerOf(t);
  await assertLinear((names) => {
    const innerNames = names.map((name) => `inner ${name}`);
    return locks.fenced(names, db, () => locks.fenced(innerNames, other, () => {}));
  });
});

test("concurrent calls with received tokens", limit, async (t) => {
  const { db } = openClient(t, "pg", url);
  await assertLinear((names) => Promise.all(names.map((name) => fenced(name, 1n, db, () => {}))));
});
