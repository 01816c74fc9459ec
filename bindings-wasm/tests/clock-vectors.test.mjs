// The clock passes the same vectors as that of `tenure-lite`.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { inner } from "./inner.mjs";

const { Clock, UNCOUNTED } = await inner("runtime/clock");
const { margin, cases } = JSON.parse(readFileSync(new URL("../../adapters/lite/src/js/clock.json", import.meta.url)));

test("the margin is that of the vectors", () => assert.equal(UNCOUNTED, margin));

for (const [title, readings] of Object.entries(cases)) {
  test(title, () => {
    let [monotonic, wall, micros] = [0, 0, 0];
    const clock = new Clock(
      () => monotonic,
      () => wall,
    );
    for ([monotonic, wall, micros] of readings) assert.equal(clock.now(), micros);
  });
}
