// A callback that cannot see that it got `null` in place of a lease.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, memory } from "tenure";

const limit = { timeout: 60_000 };
const DAY = 86_400_000;
const due = Date.now();

function setUp() {
  const warnings = [];
  return { warnings, locks: new LockManager(memory(), { onWarning: (text) => warnings.push(text) }) };
}

/** Returns how many warnings two requests for a held lock give. */
async function warningsFor(callback, options = {}) {
  const { locks, warnings } = setUp();
  const attempt = () => locks.request("job", { ifAvailable: true, ...options }, callback);
  await locks.request("job", () => attempt().then(attempt));
  return warnings.length;
}

test("a job without parameters gets a warning when it is not due, and still runs", limit, async () => {
  for (const options of [{ oncePer: DAY, due }, { atLeast: DAY }, { period: { start: due, end: due + DAY } }]) {
    for (const [method, names] of Object.entries({ request: "job", requestAll: ["job", "data"] })) {
      const { locks, warnings } = setUp();
      const run = () => locks[method](names, options, async () => warnings.length);
      assert.deepEqual([await run(), await run()], [0, 1]);
      assert.match(warnings[0], /without the lock.*`null`/);
    }
  }
});

test("each form without parameters gets one warning when the lock is held", limit, async () => {
  const service = {
    async run() {
      // It takes no arguments.
    },
  };
  for (const callback of [(/* lease (unused) */) => {}, function () {}, service.run, service.run.bind(service)]) {
    assert.equal(await warningsFor(callback), 1, `${callback}`);
  }
  for (const options of [{ mode: "shared" }, { limit: 2 }]) assert.equal(await warningsFor(() => {}, options), 1);
});

test("a callback that can see the null gets no warning", limit, async () => {
  function old() {
    return arguments[0];
  }
  for (const callback of [(lease) => lease, (...all) => all, async (lease = old()) => lease, old, Boolean]) {
    assert.equal(await warningsFor(callback), 0, `${callback}`);
  }
});
