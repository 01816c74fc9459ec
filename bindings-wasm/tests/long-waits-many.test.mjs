// The bound on warnings for long waits. So many timers need real time, and the wall clock skips ahead.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, memory } from "tenure";

import { sleep, until } from "./behaviour/helpers.mjs";
import { skipper } from "./skip-time.mjs";

const MINUTE = 60_000;
const TTL = 60 * MINUTE;

test("waiters for 10,000 locks get ten warnings, and the number of the rest", { timeout: 300_000 }, async (t) => {
  const skip = skipper(t);
  const warnings = [];
  const locks = new LockManager(memory(), { ttl: TTL, onWarning: (warning) => warnings.push(`${warning}`) });
  const names = Array.from({ length: 10_000 }, (_, number) => `job ${number}`);
  await Promise.all(names.map((name) => locks.acquire(name, { ttl: 100 * TTL })));
  const waits = Promise.allSettled(names.map((name) => locks.acquire(name)));

  skip(TTL);
  await until(() => warnings.length >= 10, 120);
  // Every wait looks at the clock once a second.
  await sleep(1_100);
  skip(MINUTE);
  await until(() => warnings.length > 10, 120);
  await locks.close();
  await waits;

  assert.equal(warnings.filter((warning) => warning.includes("still waiting")).length, 10);
  assert.match(warnings[10], /9990 further long waits were not logged/);
  assert.equal(warnings.length, 11);
});
