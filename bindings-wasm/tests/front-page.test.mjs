// The JavaScript example of the repository's README runs as a program of its own, on a real Redis.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { execPath } from "node:process";
import { test } from "node:test";
import { promisify } from "node:util";

import { startRedis } from "./servers.mjs";

const REDIS = "redis://127.0.0.1:6379";
const readme = readFileSync(new URL("../../README.md", import.meta.url), "utf8");
const [, example] = readme.match(/^```js\n(.*?)^```/ms);
const limit = { timeout: 120_000 };

function run(replacements) {
  let source = example;
  for (const [old, replacement] of Object.entries(replacements)) {
    assert.ok(source.includes(old), `the example has no ${old}`);
    source = source.replace(old, replacement);
  }

  const options = { cwd: import.meta.dirname, env: {}, timeout: 100_000 };
  return promisify(execFile)(execPath, ["--input-type=module", "--eval", source], options);
}

test("the README's example acquires the lock, releases it and exits", limit, async () => {
  const server = await startRedis();

  const { stdout } = await run({ [REDIS]: server.url });

  assert.equal(stdout, `working with token ${await server.cli("get", "__tenure:1:token")}\n`);
  assert.equal(await server.cli("exists", "nightly"), "0");
});

test("the README's example stops at its signal", limit, async () => {
  const server = await startRedis();

  // A time limit gives the same signal as failed renewals: here after 1 s, with a minute to stop.
  const stopped = run({
    [REDIS]: server.url,
    "ttl: 30_000": "ttl: 600_000, grace: 60_000, atMost: 61_000",
    "sleep(2_000": "sleep(600_000",
  });

  await assert.rejects(stopped, { code: 1, stderr: /AbortError: The operation was aborted/ });
});
