// What is in the package.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";

import * as tenure from "tenure";

test("require gives the same as import", async () => {
  const require = createRequire(import.meta.url);
  assert.deepEqual(Object.keys(require("tenure")).toSorted(), Object.keys(tenure).toSorted());
  assert.equal(typeof require("tenure/quorum").Quorum, "function");
  assert.equal(typeof require("tenure/election").Election, "function");
  const fence = new (require("tenure").Fence)(34n);
  assert.throws(() => fence.admit(33n), { name: "StaleTokenError" });
});
