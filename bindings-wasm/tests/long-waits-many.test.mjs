// The bound on warnings for long waits. So many timers need real time, and the wall clock skips ahead.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, memory } from "tenure";

import { sleep, until } from "./behaviour/helpers.mjs";
import { skipper } from "./skip-time.mjs";

const MINUTE = 60_000;
const TTL = 60 * MINUTE;

test("waiters for 10,000 locks get ten warnings a minute", { timeout: 300_000 }, async (t) => {
  const skip = skipper(t);
  const warnedAt = [];
  const locks = new LockManager(memory(), { ttl: TTL, onWarning: () => warnedAt.push(Date.now()) });
  const names = Array.from({ length: 10_000 }, (_, number) => `job ${number}`);
  await Promise.all(names.map((name) => locks.acquire(name, { ttl: 100 * TTL })));
  const waits = Promise.allSettled(names.map((name) => locks.acquire(name)));

  skip(TTL);
  for (const expected of [10, 20, 30]) {
    await until(() => warnedAt.length >= expected, 120);
    // Every wait looks at the clock once a second.
    await sleep(1_100);
    skip(MINUTE);
  }
  await locks.close();
  await waits;

  // A warning is counted a moment before its hook is called.
  const gaps = warnedAt.slice(10).map((at, index) => at - warnedAt[index]);
  assert.ok(Math.min(...gaps) > 0.9 * MINUTE, `${warnedAt.length} warnings`);
});
