// What is in the package.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { execPath } from "node:process";
import { test } from "node:test";
import { promisify } from "node:util";

import * as tenure from "tenure";

test("require gives the same as import", async () => {
  const require = createRequire(import.meta.url);
  assert.deepEqual(Object.keys(require("tenure")).toSorted(), Object.keys(tenure).toSorted());
  assert.equal(typeof require("tenure/quorum").Quorum, "function");
  assert.equal(typeof require("tenure/election").Election, "function");
  const fence = new (require("tenure").Fence)(34n);
  assert.throws(() => fence.admit(33n), { name: "StaleTokenError" });
});

test("a store of the CommonJS build works with a manager of the ES build", { timeout: 30_000 }, async () => {
  const common = createRequire(import.meta.url)("tenure");
  const refusal = new common.StoreError({ kind: "refused", permanent: true }, "wrong password");
  const store = common.fromFunction(() => Promise.reject(refusal));
  const locks = new tenure.LockManager(store, { onError() {} });
  const error = await locks.acquire("a", { signal: AbortSignal.timeout(10_000) }).catch((reason) => reason);
  assert.ok(error instanceof common.LeaseDeniedError && error.cause === refusal);
  await store.close();
  await assert.rejects(locks.acquire("a"), /was closed/);

  class Own extends tenure.StoreError {}
  assert.ok(new common.StaleTokenError(1n, 2n) instanceof tenure.StaleTokenError);
  assert.ok(new common.TimeLimitError("a", 1) instanceof tenure.LeaseLostError);
  assert.ok(new Own({ kind: "unknown" }, "") instanceof Own && !(refusal instanceof Own));
  assert.ok(!(new common.LeaseLostError("a", "gone") instanceof tenure.TimeLimitError));
});

test("a Redis client whose commands take callbacks is refused", { timeout: 30_000 }, async () => {
  const store = tenure.redis({ isOpen: true, sendCommand() {}, on() {} });
  const request = new tenure.LockManager(store, { onError() {} }).acquire("a", { signal: AbortSignal.timeout(10_000) });
  await assert.rejects(request, { name: "LeaseDeniedError", message: /return no promises/ });
});

test("it works without the global TextEncoder and TextDecoder, as in Jest's jsdom", { timeout: 30_000 }, async () => {
  const program = `delete globalThis.TextEncoder; delete globalThis.TextDecoder;
    const { LockManager, fromFunction } = require("tenure");
    const locks = new LockManager(fromFunction(async () => ({ kind: "busy" })));
    locks.acquire("ü".repeat(400), { ifAvailable: true }).then(console.log);`;
  const { stdout } = await promisify(execFile)(execPath, ["--eval", program], { cwd: import.meta.dirname });
  assert.match(stdout, /null/);
});
