// The examples of the README and the manual run as printed, in an empty folder with only the tarball installed.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { createServer, request as forward } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { env, execPath } from "node:process";
import { after, test } from "node:test";
import { promisify } from "node:util";

import { build } from "esbuild";
import { LockManager, memory } from "tenure";

import { until } from "./behaviour/helpers.mjs";
import { launch } from "./chromium.mjs";
import { examples } from "./downloads.mjs";
import { serve } from "./workerd.mjs";

const run = promisify(execFile);
const cwd = await mkdtemp(join(tmpdir(), "tenure-readme-"));
after(() => rm(cwd, { recursive: true, force: true }));
await run("npm", ["install", "--prefix", cwd, "--offline", "--no-audit", "--no-fund", env.TENURE_TARBALL], { cwd });

test("the README's example for Node with ioredis", { timeout: 60_000 }, async () => {
  await symlink(join(import.meta.dirname, "../node_modules/ioredis"), join(cwd, "node_modules/ioredis"));
  await writeFile(join(cwd, "nightly.mjs"), examples("Node with ioredis")[0]);
  const options = { cwd, env: { ...env, TENURE_STORE: `redis://127.0.0.1:${env.TENURE_REDIS}` }, timeout: 50_000 };
  const { stdout } = await run(execPath, ["nightly.mjs"], options);
  assert.match(stdout, /^holding the lock with token [1-9]\d*\n$/);
});

test("the manual's example of a test", { timeout: 60_000 }, async () => {
  await writeFile(join(cwd, "lock.test.mjs"), examples("Testing your code")[0]);
  const { stdout } = await run(execPath, ["--test-reporter=tap", "lock.test.mjs"], { cwd, env: {}, timeout: 50_000 });
  assert.match(stdout, /^# pass 1$/m);
});

test("the manual's limit on waiters rejects the excess, and frees its places", async () => {
  const source = examples("Limiting the waiters").at(-1);
  const { runExport } = await import(`data:text/javascript,${encodeURIComponent(source)}`);
  const locks = new LockManager(memory());
  for (let round = 0; round < 2; round++) {
    const ends = await Promise.allSettled(Array.from({ length: 20 }, () => runExport(locks, () => {})));
    assert.equal(ends.filter(({ reason }) => /too many/.test(reason)).length, 4);
    assert.equal(ends[0].status, "fulfilled");
  }
});

test("the manual's example for a Worker with a Durable Object", { timeout: 60_000 }, async (t) => {
  const [worker, configuration] = examples("A Worker with a Durable Object");
  const {
    main,
    compatibility_date: date,
    compatibility_flags: flags,
    durable_objects,
    migrations,
  } = JSON.parse(configuration);
  const objects = Object.fromEntries(durable_objects.bindings.map(({ name, class_name }) => [name, class_name]));
  assert.deepEqual(migrations[0].new_sqlite_classes, Object.values(objects));
  await writeFile(join(cwd, main), worker);
  const url = await serve(t, join(cwd, main), { date, flags, objects, release: "workerd-20260426" });
  const texts = await Promise.all([1, 2, 3].map(async () => (await fetch(url)).text()));
  assert.deepEqual(
    texts.toSorted(),
    [1, 2, 3].map((token) => `holding the lock with token ${token}`),
  );
});

test("the manual's test for a stale token works over RPC", { timeout: 60_000 }, async (t) => {
  const caller = `export default {
    async fetch(request, env) {
      const orders = env.ORDERS.get(env.ORDERS.idFromName("7"));
      await orders.read(2n);
      return Response.json([await orders.write(1n, 5).catch(isStale), await orders.missing().catch(isStale)]);
    },
  };`;
  await writeFile(join(cwd, "orders.js"), [...examples("Fencing data in a Durable Object"), caller].join("\n"));

  for (const flags of [[], ["enhanced_error_serialization"]]) {
    const url = await serve(t, join(cwd, "orders.js"), { date: "2026-01-01", flags, objects: { ORDERS: "Orders" } });
    assert.deepEqual(await (await fetch(url)).json(), [true, false]);
  }
});

test("the README imports nothing from the root, which would double a bundle", async () => {
  assert.doesNotMatch(await readFile(join(cwd, "node_modules/tenure/README.md"), "utf8"), /from "tenure"/);
});

test("the manual's example for a page with etcd", { timeout: 120_000 }, async (t) => {
  const stdin = { contents: examples("A page with etcd")[0], resolveDir: cwd };
  const { outputFiles } = await build({ stdin, bundle: true, format: "esm", minify: true, write: false });
  const server = createServer((request, response) => {
    const { url, method } = request;
    if (url.startsWith("/etcd/")) {
      const etcd = forward(`http://127.0.0.1:${env.TENURE_ETCD}${url.slice("/etcd".length)}`, { method });
      etcd.on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode)));
      return request.pipe(etcd.on("error", () => response.destroy()));
    }
    response.setHeader("Content-Type", url === "/" ? "text/html" : "text/javascript");
    response.end(url === "/" ? '<!doctype html><script type="module" src="/app.js"></script>' : outputFiles[0].text);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  server.unref();
  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.open(`http://127.0.0.1:${server.address().port}`);
  const text = () => page.call("(() => document.body.textContent)");
  await until(text);
  assert.match(await text(), /^holding the lock with token [1-9]\d*$/);
});
