// The README's first examples run as printed, in an empty folder with only the tarball installed.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { env, execPath } from "node:process";
import { after, test } from "node:test";
import { promisify } from "node:util";

import { serve } from "./workerd.mjs";

const run = promisify(execFile);
const cwd = await mkdtemp(join(tmpdir(), "tenure-readme-"));
after(() => rm(cwd, { recursive: true, force: true }));
await run("npm", ["install", "--prefix", cwd, "--offline", "--no-audit", "--no-fund", env.TENURE_TARBALL], { cwd });
const readme = await readFile(join(cwd, "node_modules/tenure/README.md"), "utf8");

/** Returns the code blocks of a section. */
function examples(heading) {
  const section = readme.split("\n## ").find((text) => text.startsWith(heading));
  return Array.from(section.matchAll(/^```\w+\n(.*?)^```/gms), ([, code]) => code);
}

test("the README's example for Node with ioredis", { timeout: 60_000 }, async () => {
  await symlink(join(import.meta.dirname, "../node_modules/ioredis"), join(cwd, "node_modules/ioredis"));
  await writeFile(join(cwd, "nightly.mjs"), examples("Node with ioredis")[0]);
  const options = { cwd, env: { ...env, REDIS_URL: `redis://127.0.0.1:${env.TENURE_REDIS}` }, timeout: 50_000 };
  const { stdout } = await run(execPath, ["nightly.mjs"], options);
  assert.match(stdout, /^holding the lock with token [1-9]\d*\n$/);
});

test("the README's example of a test", { timeout: 60_000 }, async () => {
  await writeFile(join(cwd, "lock.test.mjs"), examples("Testing your code")[0]);
  const { stdout } = await run(execPath, ["--test-reporter=tap", "lock.test.mjs"], { cwd, env: {}, timeout: 50_000 });
  assert.match(stdout, /^# pass 1$/m);
});

test("the README's example for a Worker with a Durable Object", { timeout: 60_000 }, async (t) => {
  const [worker, configuration] = examples("A Worker with a Durable Object");
  const { main, compatibility_date: date, durable_objects, migrations } = JSON.parse(configuration);
  const objects = Object.fromEntries(durable_objects.bindings.map(({ name, class_name }) => [name, class_name]));
  assert.deepEqual(migrations[0].new_sqlite_classes, Object.values(objects));
  await writeFile(join(cwd, main), worker);
  const url = await serve(t, join(cwd, main), { date, objects, release: "workerd-20260426" });
  const texts = await Promise.all([1, 2, 3].map(async () => (await fetch(url)).text()));
  assert.deepEqual(
    texts.toSorted(),
    [1, 2, 3].map((token) => `holding the lock with token ${token}`),
  );
});
