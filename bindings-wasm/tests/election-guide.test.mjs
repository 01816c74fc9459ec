// Runs the example of the guide to leader election.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { memory } from "tenure";
import { lose } from "tenure/testing";

const page = readFileSync(new URL("../../docs/guide/leader-election.md", import.meta.url), "utf8");
const [, example] = /^```js\n(.*?)^```/ms.exec(page);
// A `data:` module cannot import a package by its name.
const source = example.replace('"tenure/redis"', JSON.stringify(import.meta.resolve("tenure/redis")));
const { lead } = await import(`data:text/javascript,${encodeURIComponent(source)}`);

test("the guide's leader campaigns again after a loss", async (t) => {
  t.mock.method(console, "error", () => {});
  const store = memory();
  const tokens = [];
  const result = await lead(store, "10.0.0.7:8080", async (token, signal) => {
    if (tokens.push(token) > 1) return "finished";
    await lose(store, "scheduler");
    await sleep(60_000, undefined, { signal });
  });
  assert.equal(result, "finished");
  assert.ok(tokens[0] < tokens[1]);
});

test("the guide's leader passes the work's own error on", async () => {
  const failure = new Error("the work failed");
  await assert.rejects(
    lead(memory(), "10.0.0.7:8080", () => Promise.reject(failure)),
    failure,
  );
});
