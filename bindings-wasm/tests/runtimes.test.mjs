// Runs the tests that need nothing of Node's own under Bun and Deno.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { env } from "node:process";
import { describe, test } from "node:test";
import { promisify } from "node:util";

import { startPostgres } from "./servers.mjs";

const FILES = ["election", "endpoint", "failures", "fence", "locks", "vectors", "web-locks"].map(
  (name) => `./${name}.test.mjs`,
);

/** The install scripts of `bun` and `deno` are not run, so the program is still in its platform's package. */
function program(scope, path) {
  const folder = join(import.meta.dirname, "../node_modules", scope);
  return readdirSync(folder)
    .map((name) => join(folder, name, path))
    .find(existsSync);
}

const runtimes = {
  Bun: [program("@oven", "bin/bun"), "--no-install", "test", "--timeout=60000"],
  Deno: [program("@deno", "deno"), "test", "--allow-all", "--no-check", "--no-lock", "--cached-only"],
};

describe("runtimes", { concurrency: true }, () => {
  for (const [name, [file, ...args]] of Object.entries(runtimes)) {
    test(`the tests pass in ${name}`, { timeout: 300_000 }, async (t) => {
      const cache = await mkdtemp(join(tmpdir(), "tenure-runtime-"));
      t.after(() => rm(cache, { recursive: true, force: true }));
      const quiet = { NO_COLOR: "1", DO_NOT_TRACK: "1", DENO_NO_UPDATE_CHECK: "1" };
      const caches = { DENO_DIR: cache, BUN_RUNTIME_TRANSPILER_CACHE_PATH: "0" };
      const options = { cwd: import.meta.dirname, env: { ...env, ...quiet, ...caches }, signal: t.signal };
      const { stdout, stderr, code } = await promisify(execFile)(file, [...args, ...FILES], options).catch((e) => e);
      const output = `${stdout}${stderr}`;
      assert.equal(code, undefined, output);
      assert.ok(Number(/(\d+) pass/.exec(output)?.[1]) >= 60, output);
    });
  }
});

test("Bun's own SQL is refused by name, also through Drizzle", { timeout: 120_000 }, async (t) => {
  const { url } = await startPostgres();
  const variables = { ...env, DO_NOT_TRACK: "1", BUN_RUNTIME_TRANSPILER_CACHE_PATH: "0" };
  const options = { cwd: import.meta.dirname, env: variables, signal: t.signal };
  const { stdout } = await promisify(execFile)(runtimes.Bun[0], ["--no-install", "./bun-sql.mjs", url], options);

  const outcomes = Object.entries(JSON.parse(stdout));
  assert.equal(outcomes.length, 16);
  for (const [use, outcome] of outcomes) assert.match(outcome, /^TypeError: Bun's SQL .* pg\b/, `${use}: ${outcome}`);
});
