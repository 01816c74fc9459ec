// Runs the guide's recipe for Prometheus as it is printed.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { beforeEach, test } from "node:test";

import { register } from "prom-client";
import { LockManager, memory } from "tenure/memory";

import { until } from "./behaviour/helpers.mjs";

const read = (path) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

const [, recipe] = /^### JavaScript\n+```js\n(.*?)^```/ms.exec(read("docs/guide/logs.md"));
// A module without a file cannot resolve a package's name.
const resolved = recipe.replace('"prom-client"', JSON.stringify(import.meta.resolve("prom-client")));
const { countRequest } = await import(`data:text/javascript,${encodeURIComponent(resolved)}`);

beforeEach(() => register.resetMetrics());

/** Returns the bounds of each histogram's buckets, and the value of every other sample. */
async function scrape() {
  const buckets = {};
  const totals = {};
  for (const [, name, labels, value] of (await register.metrics()).matchAll(/^(\w+)\{(.*)\} (\S+)$/gm)) {
    const bound = /le="(.*?)"/.exec(labels)?.[1];
    if (bound === undefined) totals[`${name}{${labels.replaceAll('"', "")}}`] = Number(value);
    else if (bound !== "+Inf") (buckets[name] ??= new Set()).add(Number(bound));
  }
  return { buckets, totals };
}

test("the guide's recipe feeds Prometheus", async () => {
  const locks = new LockManager(memory(), { onRequestEnd: countRequest });
  await locks.request("order:7", () => {});
  await until(async () => (await scrape()).totals["lock_held_seconds_count{lock=order,outcome=released}"] === 1);
});

test("the recipe counts how jobs end", async () => {
  const locks = new LockManager(memory(), { onRequestEnd: countRequest });
  const options = { period: { start: Date.now(), end: Date.now() + 86_400_000 } };
  const failure = new Error("the job has failed");
  await assert.rejects(
    locks.request("nightly", options, () => Promise.reject(failure)),
    failure,
  );
  await locks.request("nightly", options, () => {});
  await locks.request("nightly", options, () => {});

  for (const result of ["failed", "done", "not_due"]) {
    await until(async () => (await scrape()).totals[`lock_jobs_total{lock=nightly,result=${result}}`] === 1);
  }
});

test("the recipe gives the same metrics as Python's", async () => {
  const expected = JSON.parse(read("tests/system/guide/prometheus-recipes.json"));
  for (const { waited_ms: waitedMs, held_ms: heldMs, ...others } of expected.events) {
    countRequest({ waitedMs, heldMs, ...others });
  }

  const { buckets, totals } = await scrape();
  assert.deepEqual(totals, expected.totals);
  const bounds = Object.entries(buckets).map(([name, set]) => [name, [...set]]);
  assert.deepEqual(Object.fromEntries(bounds), expected.buckets);
});
