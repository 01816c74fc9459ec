// What is in the package, and what it weighs.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { test } from "node:test";
import { gzipSync } from "node:zlib";

import * as tenure from "tenure";

test("the modules keep to their size budgets", async () => {
  for (const [name, budget] of [
    ["tenure/tenure.wasm", 80 * 1024],
    ["tenure/lease.wasm", 25 * 1024],
  ]) {
    const { length } = gzipSync(await readFile(new URL(import.meta.resolve(name))), { level: 9 });
    assert.ok(length <= budget, `${name} has ${length} bytes when compressed, and may have ${budget}`);
  }
});

test("require gives the same as import", async () => {
  const require = createRequire(import.meta.url);
  assert.deepEqual(Object.keys(require("tenure")).toSorted(), Object.keys(tenure).toSorted());
  assert.equal(typeof require("tenure/quorum").Quorum, "function");
  assert.equal(typeof require("tenure/election").Election, "function");
  const fence = new (require("tenure").Fence)(34n);
  assert.throws(() => fence.admit(33n), { name: "StaleTokenError" });
});
